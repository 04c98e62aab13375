-- Followed folders look at each file once more. Imports now keep back drawings, the pictures of canvases and
-- more lists of bookmarks, and the user must learn which of those are already shared.
DELETE FROM followed_file;
