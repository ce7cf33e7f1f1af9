//go:build !linux

package eventloop

import "os"

// manyLoops is false: several loops are tested on Linux only.
const manyLoops = false

// setUserTimeout does nothing: there is no user timeout to set, TCP keep-alive drops a dead peer.
func setUserTimeout(int) {}

// endedByPeer is not known here before the end is read.
func endedByPeer(int) bool { return false }

// readable always reports true, which turns busy polling off: it is measured on Linux only.
func readable(int) bool { return true }

func readNow(int, []byte) (n int, ready bool) { return 0, true }

// openFiles counts the descriptors of this process.
func openFiles() int {
	e, err := os.ReadDir("/dev/fd")
	if err != nil {
		return unknownFiles
	}
	return len(e)
}
