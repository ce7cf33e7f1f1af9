package late

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// starvedAfter is what a thread may wait for a core without being told of: two of a scheduler's slices or so.
const starvedAfter = 25 * time.Millisecond

// Cores tells of every span in which a thread was ready to run and the machine gave it no core for long, or a hypervisor took a core
// away, as the kernel counts both. A thread may wait while all others go on: it is in the queue of one core. Only Linux tells;
// elsewhere nothing is told. The zero value is ready. One goroutine uses it at a time.
type Cores struct {
	waited map[string]time.Duration // by thread or core, at the last look; nil: nobody has looked yet
	files  map[string]*os.File      // by thread: to open one costs more than to read it
	last   time.Time                // a busy machine lets the watcher wait as well
}

// Look tells who has waited for long since the last look: of the threads of some processes, and of all cores. The kernel counts a
// wait at its end, which was within the time given. Looks that are 20 ms apart tell of no sum of short waits.
func (c *Cores) Look(pids []int, starved func(lasted, endedWithin time.Duration)) {
	stat, _ := os.ReadFile("/proc/stat") // empty: no core is looked at
	c.look(pids, string(stat), starved)
}

func (c *Cores) look(pids []int, stat string, starved func(lasted, endedWithin time.Duration)) {
	began, seen := time.Now(), make(map[string]time.Duration, len(c.waited))
	note := func(who string, now time.Duration) {
		seen[who] = now
		since := time.Since(c.last)
		before, known := c.waited[who]
		lasted := now - before
		if !known { // it has begun since then
			lasted = min(lasted, since)
		}
		if c.waited != nil && lasted > starvedAfter {
			starved(lasted, since)
		}
	}
	for _, pid := range pids {
		c.threads(fmt.Sprintf("/proc/%d/task/", pid), note)
	}
	for core, now := range stolen(stat) { // order does not matter: each is told of
		note(core, now)
	}
	for thread, f := range c.files {
		if _, lives := seen[thread]; !lives {
			f.Close()
			delete(c.files, thread)
		}
	}
	c.waited, c.last = seen, began
}

// threads notes how long each thread of a process has stood in a run queue; that grows when the thread gets its core.
func (c *Cores) threads(folder string, note func(thread string, waited time.Duration)) {
	tasks, err := os.Open(folder)
	if err != nil {
		return
	}
	defer tasks.Close()
	names, _ := tasks.Readdirnames(-1) // none: the process has ended
	text := make([]byte, 100)
	for _, name := range names {
		thread := folder + name
		f := c.files[thread]
		if f == nil {
			if f, err = os.Open(thread + "/schedstat"); err != nil {
				continue // it has ended
			}
			if c.files == nil {
				c.files = map[string]*os.File{}
			}
			c.files[thread] = f
		}
		n, _ := f.ReadAt(text, 0)                  // always ends with io.EOF
		fields := strings.Fields(string(text[:n])) // ran, waited, slices
		if len(fields) != 3 {
			continue
		}
		if waited, err := strconv.ParseInt(fields[1], 10, 64); err == nil {
			note(thread, time.Duration(waited))
		}
	}
}

// stolen is for how long a hypervisor ran something else while a core had work, by core, as /proc/stat says.
func stolen(stat string) map[string]time.Duration {
	const tick = 10 * time.Millisecond // USER_HZ is 100 on every Linux that Go runs on
	cores := map[string]time.Duration{}
	for line := range strings.Lines(stat) {
		// cpu0 user nice system idle iowait irq softirq steal guest guest_nice; the line cpu is their sum.
		f := strings.Fields(line)
		if len(f) < 9 || !strings.HasPrefix(f[0], "cpu") || f[0] == "cpu" {
			continue
		}
		if ticks, err := strconv.ParseInt(f[8], 10, 64); err == nil {
			cores[f[0]] = time.Duration(ticks) * tick
		}
	}
	return cores
}
