//go:build !linux

package busypoll

// YieldCore does nothing.
func YieldCore() {}
