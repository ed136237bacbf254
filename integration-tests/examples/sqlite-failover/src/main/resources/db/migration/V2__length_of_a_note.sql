-- The instances of the former release keep writing, so a new column needs a default or an expression.
ALTER TABLE notes ADD COLUMN length INTEGER AS (length(text));
