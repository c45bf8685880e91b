// Pings a node with requests, and notices its silence. A proxy would answer the pings of HTTP/2.
//
// Time in which the process did not run counts as one check. After such a pause, the node may have
// ended the stream, so nothing is sent before a new ping is answered.

package waxwing

import (
	"context"
	"time"

	"waxwing.invalid/waxwing/internal/pb"
)

const (
	checkPause      = 2500 * time.Millisecond // Every other check sends a ping.
	silentChecksMax = 4
	silenceMax      = silentChecksMax * checkPause
)

type liveness struct {
	checks, silentChecks int
	checked              time.Time // by the wall clock, which also runs while the machine sleeps
	hasThawed            bool
	hasAnswer            bool // a frame has arrived since the last ping
	traffic              traffic
}

func newPing() *pb.Request {
	return &pb.Request{Kind: &pb.Request_Unwatch{Unwatch: &pb.WatchRequest{Topic: "_waxwing_ping"}}}
}

// keepAlive schedules the next check. It runs from the welcome on.
func (s *stream) keepAlive() {
	s.checked = time.Now().Round(0)
	time.AfterFunc(checkPause, func() {
		s.client.mu.Lock()
		defer s.client.mu.Unlock()
		if !s.isEnded {
			s.check()
			s.keepAlive()
		}
	})
}

func (s *stream) check() {
	s.noticeThaw()
	hasBytes := s.traffic.hasBytes.Swap(false) && !s.conn.hasSeveralNodes
	// A stream that the client does not read may be silent.
	if s.silentChecks++; hasBytes || !s.hasRoomToHold() {
		s.silentChecks = 0
	}
	if s.checks++; s.silentChecks >= silentChecksMax {
		s.finish(ErrNoNode.with("no answer within %v", silenceMax))
	} else if s.checks%2 == 0 && s.isOpen() {
		if s.fence(); s.hasAnswer {
			s.traffic.earlierCalls.Store(s.conn.socket.calls.Load())
		}
		s.hasAnswer = false
	}
}

func (s *stream) noticeThaw() {
	if now := time.Now().Round(0); s.welcome != nil && now.Sub(s.checked) > silenceMax {
		s.checked, s.hasThawed = now, true
	}
}

// pingFirst lets the queue wait for an answer, so another stream can take it if this one ends.
func (s *stream) pingFirst(life context.Context) error {
	s.lastID++
	r, ping := &request{id: s.lastID, wasSent: true}, newPing()
	ping.Id, s.pending[r.id], s.hasThawed = r.id, r, false
	frame, err := marshal(&pb.ClientFrame{Requests: []*pb.Request{ping}})
	if err == nil {
		err = s.sendFrame(frame, false)
	}
	if err != nil {
		return err
	}
	return s.client.wait(life, &r.done, r.isSettled)
}
