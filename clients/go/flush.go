// Messages without a reply: publishes with ConfirmNone, and responses. The reply to a later request
// confirms each one, or the client reports it once.

package waxwing

import (
	"context"
	"errors"
	"time"
)

const (
	confirmEvery = 256                    // messages without a reply, until a fence
	confirmDelay = 500 * time.Millisecond // longest time from such a message to a fence
	refusalPause = 10 * time.Second       // between two warnings with the same code
	closedText   = "closed with up to %d messages that have not reached a node"
)

type losses struct {
	flushes   map[*error]bool      // the results of the running calls of Flush
	unflushed error                // the result of the next one
	flushed   int                  // the last message before the newest call
	warned    map[string]time.Time // by the code of a refusal
	atClose   int                  // messages that Close reports
	reporting int                  // reports that have not returned
}

// Flush waits until a node has all earlier publishes with ConfirmNone. It fails with
// ErrOutcomeUnknown if some may be lost, and with the node's error if the node has refused one.
// Each such event fails the calls that are running, and the next one unless they cover all earlier
// publishes.
func (c *Client) Flush(ctx context.Context) error {
	ctx, leave := c.enter(ctx)
	defer leave()
	if c.isClosed {
		return ErrClosed
	}
	session, failure := &c.session, c.losses.unflushed
	c.losses.unflushed, c.losses.flushes[&failure] = nil, true
	defer delete(c.losses.flushes, &failure)
	last := session.newest.oneWay
	c.losses.flushed = last
	session.newest.confirm()
	err := c.wait(ctx, &c.changed, func() bool {
		return session.oldest.hasSettled(last) && session.newest.hasSettled(last)
	})
	switch {
	case failure != nil:
		return failure
	case err == nil || err == ErrClosed:
		return err
	case !session.newest.isOpen():
		return ErrNoNode.with("the messages still wait for a connection: %w", err)
	}
	return ErrOutcomeUnknown.with("no node has confirmed the messages yet: %w", err)
}

// failFlushes keeps the first error, but prefers a loss to a refusal.
func (s *stream) failFlushes(err error) {
	if !s.isSession {
		return
	}
	l := &s.client.losses
	fail := func(result *error) {
		if *result == nil || errors.Is(err, ErrOutcomeUnknown) {
			*result = err
		}
	}
	for result := range l.flushes {
		fail(result)
	}
	if len(l.flushes) == 0 || s.oneWay > l.flushed {
		fail(&l.unflushed)
	}
}

// hasSettled returns whether the stream's messages up to this number are confirmed or reported.
func (s *stream) hasSettled(last int) bool {
	settled := s.confirmed
	if s.isEnded {
		settled = s.sent
	}
	return settled >= last || settled >= s.oneWay
}

// confirm sends a fence, unless one follows the last message.
func (s *stream) confirm() {
	if s.oneWay > s.fenced && s.oneWay > s.confirmed {
		s.fence()
	}
}

func (s *stream) confirmSoon() {
	if s.oneWay-s.fenced >= confirmEvery {
		s.fence()
	} else if !s.hasTimer {
		s.hasTimer = true
		time.AfterFunc(confirmDelay, func() {
			s.client.mu.Lock()
			defer s.client.mu.Unlock()
			s.hasTimer = false
			s.confirm()
		})
	}
}

func (s *stream) setConfirmed(last int) {
	if last > s.confirmed && !s.isSuperseded {
		if s.confirmed = last; len(s.client.losses.flushes) > 0 {
			s.client.changed.notify()
		}
	}
}

func (s *stream) reportRefusal(err *Error) {
	s.failFlushes(err)
	if warned := s.client.losses.warned; time.Since(warned[err.Code]) >= refusalPause {
		warned[err.Code] = time.Now()
		const text = "a node has refused a message: %v; this warning appears at most once in %v"
		s.client.warn(text, err, refusalPause)
	}
}

// reportUnconfirmed runs when the stream ends. Its unsent messages wait for the next stream.
func (s *stream) reportUnconfirmed() {
	const text = "a connection ended with up to %d messages that may not have reached a node"
	c, count := s.client, s.sent-s.confirmed
	if count == 0 {
		return
	}
	if s.failFlushes(ErrOutcomeUnknown.with(text, count)); c.isClosed {
		c.losses.atClose += count
	} else {
		c.report(text, count)
	}
}

// reportAtClose ends the streams that send messages. It waits for the reports, because the program
// may end next.
func (c *Client) reportAtClose() {
	streams := map[*stream]bool{c.session.oldest: true, c.session.newest: true}
	for s := range c.calls.streams {
		streams[s] = true
	}
	for s := range streams {
		s.finish(ErrClosed)
		c.losses.atClose += s.oneWay - s.sent
	}
	if c.losses.atClose > 0 {
		c.report(closedText, c.losses.atClose)
	}
	c.waitFor(byeMax, func() bool { return c.losses.reporting == 0 })
}

func (c *Client) report(format string, count int) {
	c.losses.reporting++
	c.spawn(func() {
		defer func() {
			c.losses.reporting--
			c.changed.notify()
		}()
		c.callBack("OnUnconfirmed", func() {
			if c.options.Logf("waxwing: "+format, count); c.options.OnUnconfirmed != nil {
				c.options.OnUnconfirmed(count)
			}
		})
	})
}
