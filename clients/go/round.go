// Tries addresses until a node accepts the client. Each address has one first try, and the round is
// over when all of these have failed. Until then, the client repeats the addresses, because a proxy
// may lead the next try to another node. Of the tries that have reached a node, only one at a time
// sends a hello.

package waxwing

import (
	"context"
	"errors"
	"strings"
	"time"
)

const (
	nextAddress = 250 * time.Millisecond
	nextRepeat  = 2 * time.Second
	tryMin      = 4 * time.Second  // the shortest time limit of a try
	repeatMax   = 20 * time.Second // the longest one of a repeat
	// A move can wait longer for the old node than the new one waits for the hello.
	lateHello = "no_hello"
	// The connection has reached limits.streams, so the next try opens another one.
	fullConnection = "too_many_streams"
	// After a GoAway with this reason, a round tries only the target at first. The old node serves
	// the client meanwhile.
	rebalance = "rebalance"
	headStart = 2 * time.Second
)

// greeter opens a session on a stream that has reached a node or has ended.
type greeter func(*stream) error

type round struct {
	addresses, untried []string
	tries              []*stream
	repeats            int
	nextAt             time.Time
	step               time.Duration // from the next first try to the one after it
	failures           map[string]error
	hasAnswer          map[string]bool
}

// tryNodes returns the first stream that greet accepts, or ErrClosed when stop becomes true. Other
// errors have the code of a refusal, if any. The new stream replaces old, which can be nil.
func (c *Client) tryNodes(
	ctx context.Context, addresses []string, old *stream, stop *bool, greet greeter,
) (*stream, error) {
	r := &round{addresses: addresses, untried: addresses, step: nextAddress}
	if old.isOpen() && old.goAway.GetReason() == rebalance {
		r.step = headStart
	}
	r.failures, r.hasAnswer = map[string]error{}, map[string]bool{}
	defer func() {
		for _, s := range r.tries {
			s.finish(ErrClosed)
		}
	}()
	hasNews := func() bool { return *stop || c.isClosed || r.firstEnded() >= 0 }
	for start := time.Now(); !*stop && !c.isClosed; {
		if at := r.firstEnded(); at >= 0 {
			s := r.tries[at]
			r.tries = append(r.tries[:at], r.tries[at+1:]...)
			err := greet(s)
			if err == nil {
				c.failure = nil
				return s, nil
			}
			if s.finish(err); err == ErrClosed {
				break
			}
			r.fail(s, err, time.Since(start) < c.options.Timeout+sendingFenceMax)
		} else if r.isOver() || ctx.Err() != nil {
			return nil, r.failure(ctx.Err())
		} else if !time.Now().Before(r.nextAt) {
			r.tries = append(r.tries, c.dial(r.next()))
		} else {
			pause, cancel := context.WithDeadline(ctx, r.nextAt)
			_ = c.wait(pause, &c.changed, hasNews) // The loop checks why the wait has ended.
			cancel()
			c.failure = r.failure(nil)
		}
	}
	return nil, ErrClosed
}

func (r *round) firstEnded() int {
	for at, s := range r.tries {
		if s.isReached || s.isEnded {
			return at
		}
	}
	return -1
}

func (r *round) isOver() bool {
	for _, s := range r.tries {
		if s.repeat == 0 {
			return false
		}
	}
	return len(r.untried) == 0
}

// next returns an address, and how often the round has tried it before.
func (r *round) next() (address string, repeat int) {
	if len(r.untried) > 0 {
		address, r.untried = r.untried[0], r.untried[1:]
	} else {
		address, repeat = r.addresses[r.repeats%len(r.addresses)], 1+r.repeats/len(r.addresses)
		r.repeats++
	}
	if r.nextAt = time.Now().Add(nextRepeat); len(r.untried) > 0 {
		r.nextAt, r.step = time.Now().Add(r.step), nextAddress
	}
	return address, repeat
}

func (r *round) fail(s *stream, err error, mayRepeat bool) {
	if s.isReached || s.repeat == 0 && !r.hasAnswer[s.address] {
		r.failures[s.address], r.hasAnswer[s.address] = err, s.isReached
	}
	if mayRepeat && hasCode(err, lateHello, fullConnection) {
		r.untried = append([]string{s.address}, r.untried...)
	}
	if len(r.untried) > 0 {
		r.nextAt = time.Time{}
	}
}

// failure names why each address has failed, or what it still waits for.
func (r *round) failure(cause error) error {
	code, reasons := ErrNoNode.Code, []string{}
	for _, address := range r.addresses {
		err := r.failures[address]
		for _, s := range r.tries {
			if err == nil && s.address == address {
				err = s.conn.socket.lateStep()
			}
		}
		if err == nil {
			continue
		}
		if refusal := new(Error); errors.As(err, &refusal) && !isTemporary(err) {
			code = refusal.Code
		}
		reasons = append(reasons, address+": "+strings.TrimPrefix(err.Error(), "waxwing: "))
	}
	err := &Error{Code: code, Message: strings.Join(reasons, "; "), cause: cause}
	if code == ErrNoNode.Code {
		err.Hint = "the nodes may be down or restarting; if they run, check that these are " +
			"their gRPC ports, and that WAXWING_APP is up to date"
	}
	return err
}
