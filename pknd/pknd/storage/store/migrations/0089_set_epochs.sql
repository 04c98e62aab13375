-- Reader sets are looked up at each change of people, and an old team has hundreds of other keys.
CREATE INDEX epoch_of_set ON epoch (circle) WHERE circle GLOB 'several people *';
