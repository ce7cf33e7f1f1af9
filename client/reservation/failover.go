package reservation

import (
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"time"
)

// reportSpacing is the least time between two logs about one address, which may flap.
const reportSpacing = 10 * time.Second

// moveOn leaves the address that is in use at index, unless another call has done so, and logs why.
func (c *Client) moveOn(index uint64, cause error) {
	if moved := c.current.CompareAndSwap(index, index+1); !moved {
		return
	}
	target := int(index % uint64(len(c.addresses)))
	isAlone := len(c.addresses) == 1
	if isAlone && answered(cause) { // it is only busy
		return
	}
	if isNews := c.silences[target].report(); !isNews {
		return
	}
	if isAlone {
		c.log().Warn("reservation: the server has stopped answering", "member", c.addresses[target], "cause", describeCause(cause))
		return
	}
	next := c.addresses[(target+1)%len(c.addresses)]
	c.log().Warn("reservation: leaving a member", "member", c.addresses[target], "cause", describeCause(cause), "next", next)
}

// describeCause leaves out the request's URL, whose ID may be that of a session.
func describeCause(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		if e.Code == "" {
			return fmt.Sprint("HTTP ", e.Status)
		}
		return fmt.Sprintf("HTTP %d, %s", e.Status, e.Code)
	}
	if m, ok := errors.AsType[*miss](err); ok {
		return m.cause()
	}
	if timedOut(err) {
		return "no response in time"
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err.Error()
	}
	return err.Error()
}

// log looks the default up each time, because a program may set it after New.
func (c *Client) log() *slog.Logger {
	if c.logger != nil {
		return c.logger
	}
	return slog.Default()
}
