package server

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/store"
)

func TestMemberKeepsItsShortPodName(t *testing.T) {
	short := []string{"t-0.t:5225", "t-1.t:5225", "t-2.t:5225"}
	full := []string{"t-0.t.shop.svc.cluster.local:5225", "t-1.t.shop.svc.cluster.local:5225", "t-2.t.shop.svc.cluster.local:5225"}
	for stored, want := range map[string][]string{"": full, full[0]: full, short[0]: short, short[1]: full} {
		cfg := settings.Settings{DataDir: t.TempDir(), Advertise: full[0], Cluster: full}
		if stored != "" {
			dir, err := store.Open(cfg.DataDir, stored, 0)
			if err != nil {
				t.Fatal(err)
			}
			state, err := dir.Create(store.Options{Limit: time.Minute, Fail: func(err error) { t.Error(err) }})
			if err != nil {
				t.Fatal(err)
			}
			dir.ID.Formed = true
			if err := errors.Join(dir.SavePeers(nil), dir.Save(), state.Close(), dir.Close()); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := Check(&cfg); (err != nil) != (stored == short[1]) {
			t.Errorf("directory of %q: Check returned %v", stored, err)
		}
		warnings := keepShortPodNames(&cfg)
		if cfg.Advertise != want[0] || !slices.Equal(cfg.Cluster, want) || (len(warnings) > 0) != (stored == short[0]) {
			t.Errorf("directory of %q: advertises %s in %q, warnings %q", stored, cfg.Advertise, cfg.Cluster, warnings)
		}
	}
}
