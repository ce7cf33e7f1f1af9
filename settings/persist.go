package settings

// persist checks PERSIST against the settings that it depends on.
func (c *checker) persist() error {
	s := c.s
	switch {
	case s.PersistAll && s.DataDir == "":
		return c.bad("PERSIST", "requires DATA_DIR")
	case s.Clustered():
		if !s.PersistAll && c.src.values["PERSIST"].from != "" {
			c.warn("PERSIST is ignored: a cluster member with DATA_DIR always persists all state")
		}
		s.PersistAll = false
	case !s.PersistAll && s.DataDir != "" && s.HTTPBind != "":
		return c.bad("PERSIST", "HTTP_BIND with DATA_DIR requires PERSIST=all: with tokens, a restart would forget every "+
			"reservation and grant nothing until their leases had expired. The migration to all is one-way")
	}
	return nil
}
