package eventloop

import (
	"strings"
	"time"

	"github.com/panjf2000/gnet/v2"

	"github.com/ticketing-go/ticketing/codec"
)

// helloPush is a loop's progress in sending a changed hello to its sessions.
type helloPush struct {
	next  int // index in loop.places
	timer *time.Timer
	task  gnet.Runnable
}

// HelloChanged sends the current Config.Hello to every session that has asked for one. Each receives it before any reply
// that the Host makes available after this call.
func (e *Engine) HelloChanged() {
	e.helloChanges.Add(1)
	e.onLoops(func(l *loop) {
		l.push.next = 0
		l.pushHello()
	})
}

// pushHello updates up to writesPerRun sessions and schedules itself for the rest.
func (l *loop) pushHello() {
	for n := 0; l.push.next < len(l.places); l.push.next++ {
		s := l.places[l.push.next].s
		if s == nil || s.state != authenticated || !s.helloIsStale() {
			continue
		}
		if n == writesPerRun {
			l.runLater(&l.push.timer, writesPause, l.push.task)
			return
		}
		n++
		s.writeHello()
	}
}

// takesHello reports whether the loop answers r itself. A repeated hello goes to the Host as the cancellation that it
// resembles, so a client cannot use it to bypass flow control.
func (s *session) takesHello(r *codec.Request) bool {
	return r.IsHello() && !s.wantsHello && s.l.e.cfg.Hello != nil
}

func (s *session) helloIsStale() bool {
	return s.wantsHello && s.helloSeen != s.l.e.helloChanges.Load()
}

func (s *session) appendHello(dst []byte) []byte {
	s.wantsHello = true
	s.helloSeen = s.l.e.helloChanges.Load() // before the hello is read, so that no change is missed
	hello := s.l.e.cfg.Hello()
	dst = codec.AppendHello(dst, hello)
	if s.wantsMembers && hello.Members != "" {
		dst = codec.AppendMembers(dst, strings.Fields(hello.Members))
	}
	return dst
}

// writeHello may close the session, as any write may.
func (s *session) writeHello() {
	out := s.appendHello(s.l.take())
	s.write(out, 1)
	s.l.give(out)
}
