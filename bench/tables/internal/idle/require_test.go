package idle

import (
	"errors"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestATableRequiresAnIdleMachine(t *testing.T) {
	for _, c := range []struct {
		setting        string
		busyFor, waits time.Duration
		confirmed      bool
		err            error
	}{
		{"", time.Minute, time.Minute + tableSample, true, nil},
		{"", time.Hour, 5 * time.Minute, false, ErrBusy},
		{"30s", time.Hour, 30 * time.Second, false, ErrBusy},
		{"0", time.Hour, 0, false, nil},
	} {
		t.Setenv(WaitVariable, c.setting)
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := require(t.Context(), io.Discard, oneCoreBusy(c.busyFor))
			if waited := time.Since(began); !errors.Is(err, c.err) || waited != c.waits || Confirmed() != c.confirmed {
				t.Errorf("%+v: confirmed %v after %v, %v", c, Confirmed(), waited, err)
			}
		})
	}
}

func TestABadWaitIsRejected(t *testing.T) {
	for _, setting := range []string{"soon", "5", "-1s"} {
		t.Setenv(WaitVariable, setting)
		if err := Require(t.Context()); err == nil || errors.Is(err, ErrBusy) {
			t.Errorf("%q: %v", setting, err)
		}
	}
}

func TestAnUnknownLoadIsNotCalledIdle(t *testing.T) {
	t.Setenv(WaitVariable, "")
	err := require(t.Context(), io.Discard, func() (cpuTicks, error) { return cpuTicks{}, os.ErrNotExist })
	if err != nil || Confirmed() {
		t.Errorf("confirmed %v, %v", Confirmed(), err)
	}
}
