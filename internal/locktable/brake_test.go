package locktable_test

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// newBrakedDoor returns a semaphore with a rate of 10/s and that many waiters, which need not poll.
func newBrakedDoor(waiters int) *saleTable {
	s := newSaleTable(roomy)
	s.idle = "100h"
	s.play("op sets door capacity=50000 rate=10")
	s.crowd(0, waiters)
	return s
}

// taking returns a report of 100 responses that took that long each, with a threshold of 1 s.
func taking(each time.Duration) locktable.LoadReport {
	load := locktable.Load{Responses: 100, Seconds: 100 * each.Seconds()}
	return locktable.LoadReport{All: load, Counted: load, Slow: time.Second}
}

func (s *saleTable) report(r locktable.LoadReport) locktable.SemaphoreView {
	v, err := s.ReportLoad(s.now, "door", &r)
	must(err == nil, "%v", err)
	s.flush()
	return v
}

// keepReporting sends r once a second, and returns the number of grants in that time.
func (s *saleTable) keepReporting(r locktable.LoadReport, d time.Duration) int {
	before := len(s.grants)
	for range d / time.Second {
		s.report(r)
		s.run(time.Second)
	}
	return len(s.grants) - before
}

func (s *saleTable) door() locktable.SemaphoreView {
	v, _ := s.Semaphore(s.now, "door")
	return v
}

func wantNear(t *testing.T, what string, got, want float64) {
	t.Helper()
	if !(math.Abs(got-want) <= want/100) {
		t.Errorf("%s is %v, want %v", what, got, want)
	}
}

func TestBrakeEasesWithTheMeanResponse(t *testing.T) {
	oneFailure := taking(0)
	oneFailure.Counted = locktable.Load{Responses: 8, Failures: 1, Seconds: 2}
	for limit, r := range map[float64]locktable.LoadReport{
		10: taking(time.Second), 7.5: taking(1250 * time.Millisecond), 5: oneFailure, 1.0 / 60: taking(time.Hour),
	} {
		v := newBrakedDoor(10).report(r)
		wantNear(t, "the limit", v.Brake.Limit, limit)
		if v.Brake.Acting != (limit < 10) {
			t.Errorf("at %v/s, Acting is %v", limit, v.Brake.Acting)
		}
	}
}

func TestReportsWithoutSlowLeaveAdmissionAlone(t *testing.T) {
	r := taking(time.Hour)
	r.Slow, r.Base = 0, 1
	s, silent := newBrakedDoor(1000), newBrakedDoor(1000)
	s.keepReporting(r, time.Minute)
	silent.run(time.Minute)
	if v := s.door(); len(s.grants) != len(silent.grants) || v.Brake != (locktable.BrakeView{}) || v.Shop.Mean != time.Hour {
		t.Errorf("%d grants, and %d without reports: %+v", len(s.grants), len(silent.grants), v)
	}
}

func TestBrakeStopsAtItsFloorAndWakesAtOnce(t *testing.T) {
	s := newBrakedDoor(1000)
	if n := s.keepReporting(taking(3*time.Second), 150*time.Second); n != 2 {
		t.Errorf("%d grants in 150 s, want one a minute", n)
	}
	if s.door().Stalled {
		t.Error("a braked semaphore counts as stalled")
	}
	before := len(s.grants)
	fast := taking(0)
	fast.Counted.Responses = 1e6
	s.report(fast)
	if len(s.grants) != before+1 {
		t.Errorf("%d grants when the limit rose, want 1", len(s.grants)-before)
	}
}

func TestBrakeLapsesWithoutReports(t *testing.T) {
	s := newBrakedDoor(5000)
	s.keepReporting(taking(3*time.Second), 10*time.Minute)
	s.run(15 * time.Second)
	wantNear(t, "the limit without responses", s.door().Brake.Limit, 2.5)
	s.run(45 * time.Second)
	before := len(s.grants)
	s.run(10 * time.Second)
	wantNear(t, "the grants in 10 s", float64(len(s.grants)-before), 100)
	if v := s.door(); v.Shop.Reported || v.Brake.Slow != 0 {
		t.Errorf("a minute after the last report: %+v", v)
	}
}

func TestDrainIsEstimatedOnlyWhileTheShopKeepsUp(t *testing.T) {
	s := newBrakedDoor(5000)
	s.keepReporting(taking(3*time.Second), 2*time.Minute)
	if v := s.door(); v.DrainIn != 0 {
		t.Errorf("%d waiters drain in %v at %v/s", v.Waiting, v.DrainIn, v.Brake.Limit)
	}
	fast := taking(0)
	fast.Counted.Responses = 1e6
	s.report(fast)
	v := s.door()
	wantNear(t, "the time to drain", v.DrainIn.Seconds(), float64(v.Waiting)/v.Brake.Base)
}

func TestBrakeBaseSurvivesAFailoverButNotANewRate(t *testing.T) {
	s := newBrakedDoor(5000)
	s.keepReporting(taking(3*time.Second), 2*time.Minute)
	echo := taking(0)
	echo.Base = s.door().Brake.Base
	wantNear(t, "the base after 2 minutes without grants", echo.Base, 10*math.Exp(-120.0/300))

	s.Lose(s.now)
	if _, err := s.ReportLoad(s.now, "door", &echo); !errors.Is(err, locktable.ErrNotLeader) {
		t.Errorf("a follower returned %v", err)
	}
	s.lead()
	s.report(taking(0)) // a gate that has just started
	wantNear(t, "the new leader's limit", s.report(echo).Brake.Limit, echo.Base)
	later := echo
	later.Base = 3
	wantNear(t, "the limit after a second echo", s.report(later).Brake.Limit, echo.Base)

	s.play("op sets door rate=20")
	wantNear(t, "the limit at a new rate", s.report(echo).Brake.Limit, 20)
	s.play("op sets door rate=0")
	if v := s.report(taking(time.Hour)); v.Brake != (locktable.BrakeView{}) {
		t.Errorf("without a rate: %+v", v.Brake)
	}
}

func TestBrakeKeepsItsBaseWhileNobodyCanBeGranted(t *testing.T) {
	empty, paused := newBrakedDoor(0), newBrakedDoor(100)
	paused.play("op pauses door")
	for _, s := range []*saleTable{empty, paused} {
		s.keepReporting(taking(0), 10*time.Minute)
		wantNear(t, "the base", s.door().Brake.Base, 10)
	}
}

func TestBrakeStopsActingWithTheQueue(t *testing.T) {
	s := newBrakedDoor(20)
	s.keepReporting(taking(3*time.Second), 2*time.Minute)
	s.keepReporting(taking(0), time.Minute)
	if v := s.door(); v.Brake.Limit >= 10 || v.Brake.Acting {
		t.Errorf("at a fast shop with %d waiters: %+v", v.Waiting, v.Brake)
	}
}

func TestTheLowestSlowWinsUntilItsReporterLeaves(t *testing.T) {
	s, lenient := newBrakedDoor(1000), taking(0)
	lenient.Slow = time.Minute
	s.report(lenient)
	s.report(taking(0))
	s.keepReporting(lenient, locktable.LoadWindow)
	wantNear(t, "slow", s.door().Brake.Slow.Seconds(), 1)
	s.keepReporting(lenient, 2*time.Second)
	wantNear(t, "slow", s.door().Brake.Slow.Seconds(), 60)
}

func TestBrakeReportsAStarvedSale(t *testing.T) {
	s := newBrakedDoor(5000)
	for _, step := range []struct {
		each, lasts time.Duration
		starved     bool
	}{{1900 * time.Millisecond, 299 * time.Second, false}, {1900 * time.Millisecond, 2 * time.Second, true}, {0, 10 * time.Second, false}} {
		s.keepReporting(taking(step.each), step.lasts)
		if b := s.door().Brake; b.Starved != step.starved {
			t.Errorf("after %v: %+v", s.now, b)
		}
	}
}

func TestShopHealth(t *testing.T) {
	healthy := locktable.Load{Responses: 20, Seconds: 5}
	broken := locktable.Load{Responses: 25, Failures: 5, Seconds: 5}
	for name, c := range map[string]struct {
		report  locktable.LoadReport
		failing bool
	}{
		"healthy":                 {locktable.LoadReport{All: healthy, Counted: healthy}, false},
		"all visits fail":         {locktable.LoadReport{All: broken, Counted: broken}, true},
		"the only visit fails":    {locktable.LoadReport{All: broken}, true},
		"one of the visits fails": {locktable.LoadReport{All: broken, Counted: healthy}, false},
	} {
		s := newBrakedDoor(0)
		for _, lasts := range []time.Duration{3 * time.Second, time.Minute} {
			s.keepReporting(c.report, lasts)
			shop := s.report(c.report).Shop
			s.run(time.Second)
			wantNear(t, name+": responses per second", shop.PerSecond, float64(c.report.All.Responses))
			if shop.Failing != c.failing || shop.Mean != 250*time.Millisecond {
				t.Errorf("%s: %+v", name, shop)
			}
		}
	}
}

func TestInvalidLoadReportsChangeNothing(t *testing.T) {
	s := newBrakedDoor(0)
	for _, r := range []locktable.LoadReport{
		{All: locktable.Load{Responses: 1, Failures: 2}}, {All: locktable.Load{Failures: -1}}, {Counted: locktable.Load{Seconds: math.NaN()}},
		{All: locktable.Load{Seconds: math.Inf(1)}}, {Slow: -1}, {Slow: 2 * locktable.MaxLoadSlow}, {Base: math.NaN()}, {Base: -1},
	} {
		if _, err := s.ReportLoad(s.now, "door", &r); !errors.Is(err, locktable.ErrInvalid) || s.door().Shop.Reported {
			t.Errorf("%+v: %v", r, err)
		}
	}
	if _, err := s.ReportLoad(s.now, "other", &locktable.LoadReport{}); !errors.Is(err, locktable.ErrNoSemaphore) {
		t.Errorf("an unknown semaphore: %v", err)
	}
}

func TestAFullDoorLowersNoLimit(t *testing.T) {
	s := newBrakedDoor(5000)
	s.play("op sets door capacity=20")
	for range 600 {
		s.keepReporting(taking(0), time.Second)
		if b := s.door().Brake; b.Limit != 10 || b.Acting {
			t.Fatalf("after %v: %+v", s.now, b)
		}
	}
}

// failing returns a report of 100 responses, of which that many failed at once.
func failing(failures int64, each time.Duration) locktable.LoadReport {
	load := locktable.Load{Responses: 100, Failures: failures, Seconds: float64(100-failures) * each.Seconds()}
	return locktable.LoadReport{All: load, Counted: load, Slow: time.Second}
}

func TestAMinorityOfFastFailuresLeavesAThirdOfTheRate(t *testing.T) {
	for _, failures := range firstOrAll([]int64{49, 20, 15}) {
		s := newBrakedDoor(9000)
		s.keepReporting(failing(failures, 0), 10*time.Minute)
		s.keepReporting(failing(failures, 3*time.Second), 10*time.Second) // no lasting loss follows from a hiccup
		s.keepReporting(failing(failures, 0), locktable.LoadWindow)
		if n := s.keepReporting(failing(failures, 0), time.Minute); n < 200 || n == 600 {
			t.Errorf("with %d %% failures, %d of 600 were granted", failures, n)
		}
		s.keepReporting(taking(0), locktable.LoadWindow+time.Second)
		wantNear(t, "the limit after the repair", s.door().Brake.Limit, 10)
	}
}

func TestFailuresHideNoOverload(t *testing.T) {
	for name, r := range map[string]locktable.LoadReport{"most fail": failing(70, 0), "the others are slow": failing(40, 2*time.Second)} {
		s := newBrakedDoor(5000)
		if n := s.keepReporting(r, 2*time.Minute); n > 2 {
			t.Errorf("%s: %d were granted", name, n)
		}
		wantNear(t, name+": the base", s.door().Brake.Base, 10*math.Exp(-120.0/300))
	}
}

func TestARehearsalLeavesNoLowLimit(t *testing.T) {
	for _, c := range firstOrAll([]struct {
		line  string
		after time.Duration
	}{
		{"op pauses door", 72 * time.Second}, {"op sets door capacity=0", 72 * time.Second},
		{"op sets door open-at=2h", 0}, {"op purges door", 0},
	}) {
		s := newBrakedDoor(5000)
		s.keepReporting(taking(3*time.Second), 10*time.Minute)
		echo := taking(0)
		echo.Base = s.door().Brake.Base
		s.play(c.line)
		s.keepReporting(echo, c.after)
		wantNear(t, "the base after "+c.line, s.report(echo).Brake.Base, 10)
	}
}

func TestAShortPauseKeepsALowLimit(t *testing.T) {
	s := newBrakedDoor(5000)
	s.keepReporting(taking(3*time.Second), 10*time.Minute)
	s.play("op pauses door")
	s.keepReporting(taking(3*time.Second), 5*time.Minute)
	s.keepReporting(taking(0), time.Minute)
	wantNear(t, "the limit", s.door().Brake.Limit, 2.5)
}
