package eventloop

import "golang.org/x/sys/unix"

// unknownFiles is assumed to be open where the descriptors cannot be counted.
const unknownFiles = 64

// loopFiles is how many descriptors a loop has: of epoll, to be woken by, and both ends of its doorbell.
const loopFiles = 4

// acceptFiles is how many descriptors a connection takes while it is handed to a loop.
const acceptFiles = 2

// fileReserve is what is left for the rest of the process and for the connections that are being turned away. Strangers may open
// connections to the admin pages and to the peer port as well: 256 and 64, but of a small limit no more than an eighth and a 32nd.
func fileReserve(limit int) int { return min(576, limit/4) }

// connectionCap lowers want to what the descriptor limit allows, of which the loops will take some, so that clients
// cannot starve the data directory and the other listeners.
func connectionCap(want, loops int) int {
	var lim unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &lim) != nil || lim.Cur > 1<<30 {
		return want
	}
	limit := int(lim.Cur)
	return max(1, min(want, limit-openFiles()-loops-fileReserve(limit)))
}
