package raftglue

// recordRemoval lets a backup of the data directory warn that its state ends here.
func (n *Node) recordRemoval() {
	if n.dir == nil {
		return
	}
	if err := n.dir.NoteRemoved(); err != nil {
		n.log.Warn("cannot record the removal; a backup of this member will not warn of it", "error", err)
	}
}

// forgetRemoval undoes recordRemoval, because a restarted member can retake a vacant slot.
func (n *Node) forgetRemoval() {
	if n.dir == nil {
		return
	}
	if err := n.dir.ForgetRemoved(); err != nil {
		n.log.Warn("cannot delete the record of a removal; a backup of this member will warn of it", "error", err)
	}
}
