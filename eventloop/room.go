package eventloop

// ConnectionRoom returns how many of want connections the descriptor limit allows, for a process that shares it between
// loops event loops and another listener. It must be called before Start.
func ConnectionRoom(want, loops int) int { return connectionCap(want, loops*loopFiles+acceptFiles) }
