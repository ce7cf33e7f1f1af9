package disk

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func sectors(n int, value byte) []byte { return bytes.Repeat([]byte{value}, n*SectorBytes) }

func TestACutKeepsFlushedWritesAndTearsTheOthers(t *testing.T) {
	const n = 64
	content := sectors(3*n, 0)
	m := NewMedium(content, func(time.Duration) {})
	m.Write(sectors(3*n, 1), 0)
	m.Flush()
	m.Write(sectors(n, 2), n*SectorBytes)
	m.Cut()
	m.Drain()
	m.Write(sectors(2*n, 3), n*SectorBytes)
	m.Flush()
	m.Restore(1)

	found := map[[2]int]int{} // by third of the content, and value
	for i, sector := range slices.Collect(slices.Chunk(content, SectorBytes)) {
		if !bytes.Equal(sector, sectors(1, sector[0])) {
			t.Fatalf("sector %d is torn within", i)
		}
		found[[2]int{i / n, int(sector[0])}]++
	}
	lost, kept := found[[2]int{1, 1}], found[[2]int{1, 2}]
	if found[[2]int{0, 1}] != n || found[[2]int{2, 1}] != n || lost == 0 || kept == 0 || lost+kept != n {
		t.Errorf("sectors by third and value: %v", found)
	}
	if got, want := m.Counts(), (Counts{Writes: 3, Flushes: 2, Torn: 1}); got != want {
		t.Errorf("counts are %+v, want %+v", got, want)
	}
}

func TestNothingCompletesBetweenCutAndDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMedium(sectors(1, 0), time.Sleep)
		m.SetSpeed(Speed{Latency: time.Second, BytesPerSecond: SectorBytes})
		began := time.Now()
		m.Write(sectors(1, 1), 0)
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("a write took %v, want 2s", took)
		}
		done := make(chan struct{}, 2) // one for each request
		go func() {                    // until Drain
			m.Write(sectors(1, 2), 0)
			done <- struct{}{}
		}()
		synctest.Wait()
		m.Cut()
		go func() { // until Drain
			m.Flush()
			done <- struct{}{}
		}()
		select {
		case <-done:
			t.Fatal("a request completed without power")
		case <-time.After(time.Hour):
		}
		m.Drain()
		<-done
		<-done
	})
}

func TestAFreezeDelaysWritesAndLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		content := sectors(1, 0)
		m := NewMedium(content, time.Sleep)
		for _, value := range []byte{1, 2} {
			m.Freeze()
			began := time.Now()
			time.AfterFunc(time.Second, m.Drain)
			m.Write(sectors(1, value), 0)
			m.Restore(1)
			if took := time.Since(began); took != time.Second || content[0] != value {
				t.Errorf("write %d took %v, and left %d", value, took, content[0])
			}
		}
	})
}

func TestASlowFlushLeavesWritesFast(t *testing.T) {
	var slept time.Duration
	m := NewMedium(sectors(1, 0), func(d time.Duration) { slept += d })
	m.SetSpeed(Speed{Flush: time.Second})
	m.Write(sectors(1, 1), 0)
	m.Write(sectors(1, 2), 0)
	m.Flush()
	if slept != time.Second {
		t.Errorf("two writes and a flush took %v", slept)
	}
}
