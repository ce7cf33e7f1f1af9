package slow

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/ticketing-go/ticketing/bench/internal/disk"
	"github.com/ticketing-go/ticketing/bench/internal/netlab"
)

// Site is where a cluster runs. Each member has a network namespace, a host name and a simulated disk, and all is fast until a Fault is
// injected. One goroutine uses a Site at a time.
type Site struct {
	// WhileFrozen, if set, is called when a fault has frozen all disks for the given time. They thaw when it returns instead.
	WhileFrozen func(time.Duration) error

	members    int
	lab        *netlab.Lab
	names      *nameServer
	resolvConf string // the file that members see as /etc/resolv.conf
	simdisk    string // the program
	disks      disk.Set
	cure       func() error // ends the present fault; nil without one
}

// NewSite starts a name server in the network of that name, in which rerun.InNetwork has started this process. It writes a file to dir.
func NewSite(network string, members int, simdisk, dir string) (*Site, error) {
	s := &Site{members: members, lab: netlab.Attach(network, members), resolvConf: filepath.Join(dir, "resolv.conf"), simdisk: simdisk}
	if err := os.WriteFile(s.resolvConf, []byte("nameserver "+netlab.ClientHost+"\n"), 0o600); err != nil {
		return nil, err
	}
	hosts := map[string]netip.Addr{}
	for member := range members {
		hosts[s.Name(member)] = netip.MustParseAddr(s.Host(member))
	}
	var err error
	s.names, err = startNameServer(net.JoinHostPort(netlab.ClientHost, "53"), hosts)
	if err != nil {
		return nil, fmt.Errorf("starting the name server: %w", err)
	}
	return s, nil
}

// Host returns a member's IP address.
func (s *Site) Host(member int) string { return s.lab.Host(member) }

// Name returns a member's host name, which only members can resolve.
func (s *Site) Name(member int) string { return fmt.Sprintf("member-%d.cluster.test", member) }

// Prefix starts a Go program as a member, in the same process. The member's resolv.conf is mounted in a private mount namespace, so the
// machine's stays as it is. GODEBUG keeps lookups away from the C library, which may ask a daemon of the machine.
func (s *Site) Prefix(member int) []string {
	const script = `mount --no-mtab --bind "$0" /etc/resolv.conf && GODEBUG=netdns=go exec "$@"`
	return append(s.lab.Prefix(member), "unshare", "--mount", "--propagation", "private", "sh", "-c", script, s.resolvConf)
}

// Mount puts a member's data directory, which must not exist, on a new simulated disk.
func (s *Site) Mount(dir string) error { return s.disks.Add(s.simdisk, dir) }

// Thaw lets one frozen disk resume. Disks are numbered in the order of Mount.
func (s *Site) Thaw(member int) error { return s.disks[member].Drain() }

// Heal ends the slowness of the last fault, if any is left.
func (s *Site) Heal() error {
	cure := s.cure
	if cure == nil {
		return nil
	}
	s.cure = nil
	return cure()
}

// Close discards the disks and stops the name server. The members must have ended.
func (s *Site) Close() error {
	return errors.Join(s.Heal(), s.disks.Each((*disk.Disk).Close), s.names.close(), s.lab.Close())
}
