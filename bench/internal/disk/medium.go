// Package disk simulates a block device that is slow and can lose power, and mounts a journaled ext4 on it.
//
// The program simdisk serves a Medium as a file through FUSE, and a loop device makes a block device of that file. simdisk is a
// module of its own, so that users do not inherit the FUSE library. A Disk needs Linux 5.8, root and mkfs.ext4.
package disk

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// SizeBytes is the capacity of a disk. Only the blocks that were written take memory.
	SizeBytes = 1 << 30
	// SectorBytes is the unit that a power cut cannot tear.
	SectorBytes = 512
)

// Speed is how long a write and a flush take. Reads take no extra time.
type Speed struct {
	Latency        time.Duration // of a write
	BytesPerSecond int64         // 0: unlimited
	Flush          time.Duration // 0 on a network block device
}

// Counts are what a disk has done since it was created.
type Counts struct {
	Writes  int
	Flushes int
	Lost    int // writes of which a power cut has undone every change
	Torn    int // writes of which it has undone only some sectors
}

// Medium is the content of a disk with a volatile write cache. It is safe for concurrent use.
//
// A power cut has three steps, because the kernel above keeps running. After Cut, no write or flush completes. Once the processes
// that use the disk are killed, Drain lets the kernel finish and unmount. Restore then takes the content back to the moment of the cut.
type Medium struct {
	sleep func(time.Duration)

	mu        sync.Mutex
	content   []byte
	unflushed []overwritten // oldest first
	speed     Speed
	counts    Counts
	off       bool          // between Cut and Restore
	beforeCut int           // how many of unflushed arrived before Cut
	drained   chan struct{} // closed, except between Freeze or Cut, and Drain
}

// overwritten is what a write has replaced.
type overwritten struct {
	offset int
	old    []byte
}

// NewMedium returns a medium that stores its data in content, and calls sleep for the duration of each write and flush.
func NewMedium(content []byte, sleep func(time.Duration)) *Medium {
	m := &Medium{content: content, sleep: sleep, drained: make(chan struct{})}
	close(m.drained)
	return m
}

// Read fills p from offset, which must be within the content.
func (m *Medium) Read(p []byte, offset int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	copy(p, m.content[offset:])
}

// Write stores whole sectors in the cache. They must be within the content.
func (m *Medium) Write(p []byte, offset int) {
	m.mu.Lock()
	m.unflushed = append(m.unflushed, overwritten{offset, bytes.Clone(m.content[offset : offset+len(p)])})
	copy(m.content[offset:], p)
	m.counts.Writes++
	speed := m.speed
	m.mu.Unlock()
	duration := speed.Latency
	if speed.BytesPerSecond > 0 {
		duration += time.Duration(int64(len(p)) * int64(time.Second) / speed.BytesPerSecond)
	}
	m.sleep(duration)
	m.awaitDrain()
}

// Flush makes all earlier writes durable.
func (m *Medium) Flush() {
	m.mu.Lock()
	m.counts.Flushes++
	if !m.off {
		m.unflushed = nil
	}
	duration := m.speed.Flush
	m.mu.Unlock()
	m.sleep(duration)
	m.awaitDrain()
}

func (m *Medium) awaitDrain() {
	m.mu.Lock()
	drained := m.drained
	m.mu.Unlock()
	<-drained
}

// SetSpeed applies to later writes and flushes.
func (m *Medium) SetSpeed(speed Speed) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.speed = speed
}

// Counts returns the counts so far.
func (m *Medium) Counts() Counts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.counts
}

// Freeze makes writes and flushes hang until Drain. Nothing is lost.
func (m *Medium) Freeze() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.freeze()
}

func (m *Medium) freeze() {
	select {
	case <-m.drained:
		m.drained = make(chan struct{})
	default:
	}
}

// Cut turns the power off. Writes and flushes hang until Drain.
func (m *Medium) Cut() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.off {
		return
	}
	m.off = true
	m.beforeCut = len(m.unflushed)
	m.freeze()
}

// Drain lets writes and flushes complete without delay. After a Cut, none of them survives Restore.
func (m *Medium) Drain() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.speed = Speed{}
	select {
	case <-m.drained:
	default:
		close(m.drained)
	}
}

// Restore turns the power on after Cut and Drain. Each sector that was in the cache at the cut survives or not, as seed decides.
func (m *Medium) Restore(seed uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.off {
		return
	}
	rnd := rand.New(rand.NewPCG(seed, 0))
	for i, write := range slices.Backward(m.unflushed) {
		if i >= m.beforeCut {
			copy(m.content[write.offset:], write.old)
		} else {
			m.tear(write, rnd)
		}
	}
	m.unflushed = nil
	m.off = false
}

// tear undoes each changed sector of a write with a probability of one half.
func (m *Medium) tear(write overwritten, rnd *rand.Rand) {
	kept := false
	undone := false
	rest := m.content[write.offset:]
	for old := range slices.Chunk(write.old, SectorBytes) {
		sector := rest[:len(old)]
		rest = rest[len(old):]
		switch {
		case bytes.Equal(sector, old):
		case rnd.IntN(2) == 0:
			kept = true
		default:
			copy(sector, old)
			undone = true
		}
	}
	if undone && kept {
		m.counts.Torn++
	} else if undone {
		m.counts.Lost++
	}
}
