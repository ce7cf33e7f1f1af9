package eventloop

// Slot is the former name of [SessionID.Place].
//
// Deprecated: Use [SessionID.Place].
func (s SessionID) Slot() int { return s.Place() }

// SetTokens replaces the clients with one unnamed client per token, each allowed to use every key.
//
// Deprecated: Use [Engine.SetClients].
func (e *Engine) SetTokens(tokens [][]byte) {
	list := make([]Client, len(tokens))
	for i, token := range tokens {
		list[i] = Client{Token: token, Name: "-"}
	}
	e.SetClients(list)
}
