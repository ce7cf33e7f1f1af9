package client

// place is where a request stands in a list; zero: it does not.
type place struct {
	before, behind *place
	request        *request
}

// join puts r, whose place is p, at the end of a list.
func (p *place) join(list *place, r *request) {
	if list.before == nil {
		list.before, list.behind = list, list
	}
	*p = place{before: list.before, behind: list, request: r}
	list.before.behind, list.before = p, p
}

// ends returns the first and the last request of the list that p heads, or nil if it is empty.
func (p *place) ends() (first, last *request) {
	if p.before == nil {
		return nil, nil
	}
	return p.behind.request, p.before.request
}

// leave takes a request off its list.
func (p *place) leave() {
	if p.before != nil {
		p.before.behind, p.behind.before = p.behind, p.before
		*p = place{}
	}
}
