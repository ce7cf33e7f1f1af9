package busypoll

import "syscall"

// YieldCore lets any other runnable thread have this core first. A poll calls it between its attempts, because the client may be
// waiting for that core.
func YieldCore() { _, _, _ = syscall.RawSyscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) }
