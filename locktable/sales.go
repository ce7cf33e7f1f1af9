package locktable

// progress is the table's own state of a request.
type progress struct{}

// reservation is an acquire that belongs to no session.
type reservation struct{}
