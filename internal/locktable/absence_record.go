package locktable

import "time"

// absenceRecord is what the witness is told about the absences of a waiter. It is not in snapshots, and decides nothing, so a member
// that has restored a snapshot may know less than the others.
type absenceRecord struct {
	since uint64        // when the present absence began, as GrantEvent.Micros; 0 if the waiter is present
	total time.Duration // of the absences that have ended, or unknownAbsence
}

// unknownAbsence is the total of a waiter that was away in the snapshot that this member has restored.
const unknownAbsence time.Duration = -1

// recordDeparture notes that r has been set away. A table without a witness keeps no records.
func (e *engine) recordDeparture(r *reservation, micros uint64) {
	if e.table.witness == nil {
		return
	}
	record := e.sales.absences[r.serial]
	record.since = micros
	e.sales.setAbsence(r, record)
}

// recordReturn notes that r, which was away, is back.
func (e *engine) recordReturn(r *reservation, micros uint64) {
	if e.table.witness == nil {
		return
	}
	record := e.sales.absences[r.serial]
	total := unknownAbsence
	if record.since != 0 && record.total != unknownAbsence {
		total = record.total + elapsed(record.since, micros)
	}
	e.sales.setAbsence(r, absenceRecord{total: total})
}

func (s *sales) setAbsence(r *reservation, record absenceRecord) {
	if s.absences == nil {
		s.absences = map[uint64]absenceRecord{}
	}
	s.absences[r.serial] = record
}

func (s *sales) forgetAbsence(r *reservation) {
	delete(s.absences, r.serial)
	if len(s.absences) == 0 {
		s.absences = nil // a map never shrinks
	}
}

// absenceOf returns what a GrantEvent says about the absences of r.
func (s *sales) absenceOf(r *reservation) Absence {
	record, found := s.absences[r.serial]
	return Absence{WasAway: found || r.missed > 0, Total: max(0, record.total).Truncate(time.Millisecond)}
}
