package locktable

// clients numbers the names of clients, so that a grant and a waiter keep four bytes of a name. There are as many as the
// operator has ever named; none is forgotten.
type clients struct {
	names   []string
	numbers map[string]uint32
}

const (
	anybody  = 0 // no name: see Release.Client
	nameless = 1 // "-"
)

func newClients() clients {
	return clients{names: []string{anybody: "", nameless: "-"}, numbers: map[string]uint32{}}
}

// number is the number of a name, which is given one if it is new.
func (c *clients) number(name string) uint32 {
	switch name {
	case "":
		return anybody
	case "-":
		return nameless
	}
	n, ok := c.numbers[name]
	if !ok {
		n = uint32(len(c.names))
		c.names = append(c.names, name)
		c.numbers[name] = n
	}
	return n
}

// mayEnd says whether who goes by that name may end what was granted to client, or have its lease begin anew.
func (c *clients) mayEnd(client uint32, name string) bool {
	return client == anybody || name == "" || c.names[client] == name
}
