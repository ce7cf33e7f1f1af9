//go:build nolocks

package server

import (
	"time"

	"github.com/ticketing-go/ticketing/locktable"
)

// The baseline without lock logic rejects reservations and semaphores.

func (t *lockTable) SubmitReservation(_ time.Duration, q *locktable.ReservationRequest) {
	q.Done(locktable.Reservation{}, locktable.ErrInvalid)
}

func (t *lockTable) SubmitSemaphore(_ time.Duration, q *locktable.SemaphoreRequest) {
	q.Done(locktable.SemaphoreView{}, locktable.ErrInvalid)
}

func (t *lockTable) Unpark(time.Duration, *locktable.ReservationRequest)    {}
func (t *lockTable) Interrupt(time.Duration, *locktable.ReservationRequest) {}
func (t *lockTable) LookupKey(string) locktable.KeyState                    { return locktable.Free }
func (t *lockTable) Semaphores(time.Duration) []locktable.SemaphoreView     { return nil }

func (t *lockTable) FindReservations(time.Duration, string) []locktable.ReservationView { return nil }

func (t *lockTable) ListReservations(time.Duration, string, string, int) (locktable.ReservationPage, error) {
	return locktable.ReservationPage{}, locktable.ErrNoSemaphore
}

func (t *lockTable) ReservationCounts() locktable.ReservationCounts {
	return locktable.ReservationCounts{}
}

func (t *lockTable) Semaphore(time.Duration, string) (locktable.SemaphoreView, bool) {
	return locktable.SemaphoreView{}, false
}

func (t *lockTable) ReportLoad(time.Duration, string, *locktable.LoadReport) (locktable.SemaphoreView, error) {
	return locktable.SemaphoreView{}, locktable.ErrNoSemaphore
}

func (t *lockTable) WritableFormat() uint8 { return locktable.LatestFormat() }
