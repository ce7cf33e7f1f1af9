package peers

import (
	"errors"
	"fmt"
	"slices"
)

// Remove takes the member in a slot out of the cluster. It is RemoveMember without a name.
func (a Admin) Remove(slot int) error {
	_, err := a.RemoveMember(slot, "")
	return err
}

// RemoveMember takes at most one member out of a slot: the one whose client address or incarnation is name or, if name is empty,
// the one that has had the slot longest. Retries never reach a successor. It returns the member, or nil if the slot had none such.
// It is an error if the named member has another slot.
func (a Admin) RemoveMember(slot int, name string) (*MemberStatus, error) {
	r := removal{admin: a, slot: slot, name: name}
	err := a.atLeader(r.attempt)
	if err != nil && r.unanswered {
		err = fmt.Errorf("%w; to repeat it safely, run `ticketing members remove %d %s`", err, slot, r.member.Incarnation)
	}
	return r.member, err
}

// removal is one command's state across its retries.
type removal struct {
	admin      Admin
	slot       int
	name       string
	member     *MemberStatus // chosen at the first contact with a leader
	inc        Incarnation   // of member
	unanswered bool          // a request to remove it had no reply
}

// attempt asks one peer.
func (r *removal) attempt(peer string) (*Reply, error) {
	// Only a leader answers this, and after a commit, so its member list is not stale.
	reply, err := r.read(peer, &Question{Op: OpIsMember, Inc: r.inc})
	if err != nil || (r.member != nil && !reply.Yes) {
		return reply, err
	}
	reply, err = r.read(peer, &Question{Op: OpMembers})
	if err != nil {
		return reply, err
	}
	if reply.Status == nil || reply.Status.Role != "leader" {
		return reply, &Refused{Text: "the leader has changed: retry", Retry: true}
	}
	if r.member == nil {
		err = r.choose(reply.Status)
		if err != nil || r.member == nil {
			return reply, err
		}
	}
	reply, err = r.admin.ask(peer, &Question{Op: OpRemove, Slot: r.slot, Inc: r.inc}, AdminTimeout)
	if outcomeUnknown(err) {
		r.unanswered = true
	}
	return reply, err
}

// read asks a question that changes nothing, so a lost reply counts as an unreachable peer.
func (r *removal) read(peer string, q *Question) (*Reply, error) {
	reply, err := r.admin.ask(peer, q, HandshakeTimeout+AskTimeout)
	if outcomeUnknown(err) {
		err = fmt.Errorf("%w: %w", errUnreached, err)
	}
	return reply, err
}

// choose sets r.member, unless the slot has nobody to remove. A slot's members are listed in the order in which they were added.
func (r *removal) choose(s *Status) error {
	if r.slot < 0 || r.slot >= s.Size {
		return &Refused{Text: fmt.Sprintf("slot %d is empty: this cluster has slots 0..%d", r.slot, s.Size-1)}
	}
	named := func(m MemberStatus) bool { return r.name != "" && (r.name == m.Client || r.name == m.Incarnation) }
	i := slices.IndexFunc(s.Members, func(m MemberStatus) bool { return m.Slot == r.slot && (r.name == "" || named(m)) })
	if i < 0 {
		if other := slices.IndexFunc(s.Members, named); other >= 0 {
			text := fmt.Sprintf("%s has slot %d, not %d: check `ticketing members`; nothing was changed", r.name, s.Members[other].Slot, r.slot)
			return &Refused{Text: text}
		}
		return nil
	}
	member := s.Members[i]
	if err := r.inc.UnmarshalText([]byte(member.Incarnation)); err != nil {
		return &Refused{Text: "the leader's member list is malformed: " + err.Error()}
	}
	r.member = &member
	return nil
}

// outcomeUnknown reports whether a question was sent and not answered.
func outcomeUnknown(err error) bool {
	_, refused := errors.AsType[*Refused](err)
	return err != nil && !refused && !errors.Is(err, errUnreached)
}
