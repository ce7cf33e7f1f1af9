package main

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestProbeKeepsAskingDuringAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stall := time.Now().Add(probeMargin + 100*time.Millisecond)
		var keys sync.Map
		acquire := func(key string) error {
			if _, used := keys.LoadOrStore(key, true); used {
				t.Errorf("%s is not fresh", key)
			}
			if left := time.Until(stall); left <= 100*time.Millisecond {
				time.Sleep(left)
			}
			return nil
		}
		got, err := probePauses(acquire, func() error {
			time.Sleep(time.Second)
			return nil
		})
		if want := 100 * time.Millisecond; err != nil || got != want {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	})
}

func TestProbeFailsIfACallDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused := errors.New("refused")
		_, err := probePauses(func(string) error { return refused }, func() error { return nil })
		if !errors.Is(err, refused) {
			t.Errorf("got %v, want %v", err, refused)
		}
	})
}
