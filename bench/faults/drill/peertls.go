package main

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

// usePeerTLS gives all members one certificate, with which they authenticate each other.
func (d *drill) usePeerTLS(o *fleet.Options) error {
	var hosts []string
	for slot := range o.Nodes {
		if o.Host != nil {
			hosts = append(hosts, o.Host(slot))
		}
		if o.Name != nil {
			hosts = append(hosts, o.Name(slot))
		}
	}
	expiry := time.Now().Add(d.limit).Add(time.Hour)
	issuer := authority.NewUntil(expiry)
	cert, key := issuer.FilesFor("member", expiry, hosts...)
	files := map[string][]byte{"PEER_TLS_CERT": cert, "PEER_TLS_KEY": key, "PEER_TLS_CA": issuer.File()}
	for setting, content := range files { // order does not matter
		path := filepath.Join(d.dir, setting+".pem")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			return err
		}
		o.Env = append(slices.Clip(o.Env), setting+"="+path)
	}
	return nil
}
