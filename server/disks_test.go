package server

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/server/internal/admin"
)

func TestLowDiskSpaceIsLogged(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	var log strings.Builder
	d := diskWatch{setting: "DATA_DIR", log: slog.New(slog.NewTextHandler(&log, nil))}
	began := time.Now()
	for _, step := range []struct {
		at         time.Duration
		free, size uint64
		says       string
	}{
		{0, 256 * mib, gib, ""},
		{0, 255 * mib, gib, "is low"},
		{diskRepeat - time.Second, 0, gib, ""},
		{diskRepeat, 0, gib, "is low"},
		{diskRepeat, 2 * gib, 20 * gib, "has recovered"},
		{diskRepeat, 2*gib - 1, 20 * gib, "is low"},
		{diskRepeat, 5 * gib, 1000 * gib, "has recovered"},
		{diskRepeat, 5*gib - 1, 1000 * gib, "is low"},
	} {
		log.Reset()
		d.record(began.Add(step.at), admin.Disk{Free: step.free, Size: step.size})
		if !strings.Contains(log.String(), step.says) || (step.says == "" && log.Len() > 0) {
			t.Errorf("%+v: logged %q", step, log.String())
		}
	}
}
