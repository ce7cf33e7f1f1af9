package server

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/store"
)

// podAddress matches POD.SERVICE.NAMESPACE.svc[.DOMAIN]:PORT, the address of a Kubernetes StatefulSet pod.
var podAddress = regexp.MustCompile(`^([^.]+\.[^.]+)\.[^.]+\.svc(?:\.[^:]*)?(:\d+)$`)

// keepShortPodNames lets a cluster that was bootstrapped with POD.SERVICE addresses run under a manifest with fully qualified
// ones. A member's address is part of its stored identity, so cfg is changed to the short names, which denote the same pods.
func keepShortPodNames(cfg *settings.Settings) (warnings []string) {
	if cfg.DataDir == "" || !cfg.Clustered() || !podAddress.MatchString(cfg.Advertise) {
		return nil
	}
	shorten := func(addr string) string { return podAddress.ReplaceAllString(addr, "$1$2") }
	opensAs := func(addr string) bool {
		err := store.Check(cfg.DataDir, addr)
		return err == nil || errors.Is(err, store.ErrDirInUse)
	}
	if opensAs(cfg.Advertise) || !opensAs(shorten(cfg.Advertise)) {
		return nil
	}
	members := make([]string, len(cfg.Cluster))
	for i, m := range cfg.Cluster {
		members[i] = shorten(m)
	}
	cfg.Advertise, cfg.Cluster = shorten(cfg.Advertise), members
	return []string{fmt.Sprintf("the cluster was bootstrapped with short names, so this node keeps advertising %s; "+
		"use the short names in ADVERTISE and CLUSTER, or a member that loses its volume cannot rejoin", cfg.Advertise)}
}
