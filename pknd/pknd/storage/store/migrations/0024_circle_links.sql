-- The circle of an invitation link, and who has joined or left a circle.

-- circle: the audience of an own invitation link. basis: a digest of the removals and restores before it.
ALTER TABLE invitation ADD COLUMN circle TEXT;
ALTER TABLE invitation ADD COLUMN basis BLOB;
-- time: when this machine learnt of the last change; 0 for those who were there before the user.
CREATE TABLE circle_member (
    circle TEXT NOT NULL, person BLOB NOT NULL, present INTEGER NOT NULL, time INTEGER NOT NULL,
    PRIMARY KEY (circle, person)
);
