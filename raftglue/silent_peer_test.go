package raftglue

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

func TestAChangeWaitsForASilentPeerOnlyOnce(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		follower := (w.led().slotNow() + 1) % 3
		const frozen = "10.0.1.0:6225"
		silent, err := w.net.Host("10.0.1.0").Listen(frozen)
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		operator := w.operator(append([]string{"10.0.1.0:5225"}, w.members...))
		began := time.Now()
		err = operator.Remove(follower)
		if took := time.Since(began); err != nil || took < peers.AskTimeout || took >= peers.AskTimeout+peers.HandshakeTimeout {
			t.Errorf("remove: %v after %v", err, took)
		}
	})
}
