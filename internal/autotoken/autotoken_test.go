package autotoken

import (
	"errors"
	"testing"
	"time"
)

var now = time.Date(2027, time.March, 1, 9, 0, 0, 0, time.UTC)

func micros(offset time.Duration) uint64 { return uint64(now.Add(offset).UnixMicro()) }

func TestAt(t *testing.T) {
	if first, err := At(now); first != 1_803_891_600_000_000 || err != nil || !Reached(first) {
		t.Errorf("got %d and %v", first, err)
	}
	for _, clock := range []time.Time{{}, time.Unix(0, 0), now.AddDate(300, 0, 0)} {
		if _, err := At(clock); !errors.Is(err, ErrUnsafe) {
			t.Errorf("%v: got %v, want %v", clock, err, ErrUnsafe)
		}
	}
}

func TestCheckState(t *testing.T) {
	for name, c := range map[string]struct {
		highest   uint64
		lastEntry time.Time
		want      error
	}{
		"tokens from 1":               {4_500_000, now.AddDate(-1, 0, 0), nil},
		"recovered a second ago":      {micros(-time.Second), now.Add(-time.Second), nil},
		"recovered with a fast clock": {micros(-time.Hour + time.Minute), now.Add(-time.Hour), nil},
		"no time":                     {micros(-time.Second), time.Time{}, nil},
		"clock behind the last entry": {5, now.Add(time.Second), ErrUnsafe},
		"tokens at the clock":         {micros(0), time.Time{}, ErrUnsafe},
		"tokens above the clock":      {1<<64 - 2, now.Add(-time.Hour), ErrUnsafe},
		"tokens only just passed":     {micros(-5 * time.Minute), now.Add(-24 * time.Hour), ErrUnsafe},
	} {
		if err := CheckState(micros(0), c.highest, c.lastEntry); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestRaise(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for name, c := range map[string]struct {
		next, want uint64
		clock      time.Time
		doubted    bool
	}{
		"an outdated counter":     {micros(-year), micros(0), now, false},
		"reserved tokens":         {micros(time.Second), micros(time.Second), now, false},
		"a small counter":         {1 << 30, 1 << 30, now, false},
		"a counter beyond 2^53":   {1 << 63, 1 << 63, now, false},
		"a clock that is behind":  {micros(0), micros(0), now.Add(-time.Hour), true},
		"a clock that is not set": {micros(0), micros(0), time.Unix(0, 0), true},
		"a clock far ahead":       {micros(0), micros(0), now.Add(6 * year), true},
	} {
		if got, err := Raise(c.next, c.clock); got != c.want || (err != nil) != c.doubted {
			t.Errorf("%s: got %d, %v; want %d", name, got, err, c.want)
		}
	}
}
