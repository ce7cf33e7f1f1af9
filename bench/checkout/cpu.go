package main

import (
	"fmt"
	"os"
	"time"
)

// tick is the unit of /proc/stat.
const tick = 10 * time.Millisecond

// machineCPU returns the time that all cores have worked since the boot.
func machineCPU() (time.Duration, error) {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	var user, nice, system, idle, iowait, irq, softirq int64
	_, err = fmt.Sscanf(string(text), "cpu %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq)
	return time.Duration(user+nice+system+irq+softirq) * tick, err
}
