package settings

// certificateState says whether the certificate in use works, and whether it is the one in the files.
type certificateState int32

const (
	// Every certificate since the start has had a likely fault. That proves nothing, because other
	// members may trust other CAs than this one.
	stateUnproven     certificateState = iota
	stateUnprovenKept                  // likewise, and the files hold something worse

	stateWorking // the files are in use, and have no likely fault
	stateKept    // the files cannot be used, and an older certificate without a likely fault is kept
	stateBroken  // a certificate has worked, but the one in use, whether new or kept, has a likely fault
)

// next returns the state that follows s, given whether the certificate in use has a likely fault,
// and whether it is kept in place of the files.
func (s certificateState) next(faulty, kept bool) certificateState {
	hasWorked := s != stateUnproven && s != stateUnprovenKept
	switch {
	case !faulty && kept:
		return stateKept
	case !faulty:
		return stateWorking
	case hasWorked:
		return stateBroken
	case kept:
		return stateUnprovenKept
	default:
		return stateUnproven
	}
}
