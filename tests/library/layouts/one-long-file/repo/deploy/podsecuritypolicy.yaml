# nothing any more
