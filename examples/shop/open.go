package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// open begins or continues the sale. It checks the flags first, because a stored hall never changes.
func (s *sale) open(ctx context.Context) (err error) {
	if err := s.checkTimes(ctx); err != nil {
		return err
	}
	if err := s.openOperator(ctx); err != nil {
		return err
	}
	s.hall, err = s.store.openHall(ctx, s.config)
	if err != nil {
		return err
	}
	if err := s.openOperator(ctx); err != nil { // the stored hall may have standing tickets
		return err
	}
	return errors.Join(s.openDoor(ctx), s.openStanding(ctx), s.openStock(ctx))
}

// checkTimes asks Ticketing whether it allows the longest reservation of the sale. The semaphore does not exist, so that creates nothing.
func (s *sale) checkTimes(ctx context.Context) error {
	longest := reservation.Request{Lease: s.cartTime}
	if s.capacity > 0 {
		longest = s.visit()
	}
	longest.Semaphore = s.name + "-check"
	_, err := s.reservations.Create(ctx, reservation.NewID(), longest)
	switch {
	case errors.Is(err, reservation.ErrInvalid):
		return fmt.Errorf("the node refuses -claim, -cart or -sale: %w", err)
	case errors.Is(err, reservation.ErrIndeterminate), errors.Is(err, reservation.ErrUnauthorized):
		return err
	}
	return nil
}

// openOperator connects to the admin API if the sale has a semaphore, and tries the token.
func (s *sale) openOperator(ctx context.Context) (err error) {
	if s.operator != nil || !s.hasSemaphores() {
		return nil
	}
	if s.admin == "" || s.adminToken == "" {
		return errors.New("-ticketing needs -admin and TICKETING_ADMIN_TOKEN, to create the semaphore")
	}
	s.operator, err = reservation.NewAdmin(s.admin, reservation.Options{Token: s.adminToken})
	if err != nil {
		return fmt.Errorf("-admin: %w", err)
	}
	_, err = s.operator.Semaphore(ctx, s.name)
	return ignore(err, reservation.ErrUnknownSemaphore)
}
