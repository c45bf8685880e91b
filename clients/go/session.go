// The resumable session. While it moves, the old stream continues to receive, and the events of the
// new one wait until the old one has ended. So messages stay in order.

package waxwing

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"waxwing.invalid/waxwing/internal/pb"
)

const (
	fenceMax        = 1500 * time.Millisecond
	sendingFenceMax = 30 * time.Second // if messages are on their way; a drain's default grace
	overlapMax      = 9 * time.Second  // The old node sends for 10 s after the new welcome.
)

type session struct {
	token      []byte
	epoch      uint64
	oldest     *stream // differs from newest while the session moves
	newest     *stream // the last stream with a welcome
	sender     *stream // receives the requests; nil while the session moves
	isGreeting bool
	// A proxy has closed a connection. Proxies limit the calls of a connection, so queries then use
	// a separate one.
	hasProxy bool
	// uncertain has the names that may lack messages if the old stream breaks, with the reasons.
	// It is nil unless two streams overlap.
	uncertain map[string]string

	events      []ConnectionEvent // wait for OnConnection
	isReporting bool
}

func (c *Client) keepSession(current *stream) {
	for current != nil {
		old := current
		c.session.oldest = old
		old.deliver()
		if c.wait(c.life, &c.changed, func() bool { return old.mustLeave }) != nil {
			return
		}
		current = c.reconnect(old, &c.isClosed, func(next *stream) error {
			if err := c.attach(c.life, next, old); err != nil {
				return err
			}
			return c.takeOver(old, next)
		})
	}
}

// attach opens or resumes the session, and restores what the client has.
func (c *Client) attach(ctx context.Context, s, old *stream) error {
	defer c.changed.notify()
	session := &c.session
	// The old node refuses requests after the new welcome. Without a sender, the fence is over.
	if old.isOpen() && !s.isEnded && session.sender != nil {
		session.sender = nil
		old.fence()
		if !c.waitFor(fenceMax, old.isIdle) && old.isSending() {
			c.waitFor(sendingFenceMax, func() bool { return old.isIdle() || c.isClosed })
		}
	}
	s.isSession, s.isHolding, s.receive, s.receiveBatch = true, true, c.receive, c.topics.receive
	if c.isClosed {
		return ErrClosed
	}
	hello := &pb.Hello{ResumeToken: session.token, Epoch: session.epoch, Overlap: old.isOpen()}
	if c.options.Linger > 0 {
		hello.Linger = durationpb.New(c.options.Linger)
	}
	session.isGreeting = true
	err := s.hello(ctx, hello)
	session.isGreeting = false
	if err != nil {
		if !hasCode(err, lateHello) { // Otherwise, the round tries the address again.
			session.sender = session.newest
		}
		return err
	}
	if len(s.welcome.ResumeToken) > 0 {
		session.token = s.welcome.ResumeToken
	}
	if session.uncertain = nil; hello.Overlap {
		session.uncertain = map[string]string{}
	}
	c.restoreTopics(s)
	c.restorePresences(s)
	if session.newest != nil {
		if session.newest.handOver(s); session.newest.isEnded {
			c.reportConnection(Reconnected, s)
		} else {
			c.reportConnection(Moved, s)
		}
	}
	if s.isEnded { // right after its welcome
		c.reportConnection(Disconnected, s)
	}
	session.epoch, session.newest, session.sender = s.welcome.Epoch, s, s
	return nil
}

// takeOver ends old when next has the subscriptions. It fails if next has ended instead.
func (c *Client) takeOver(old, next *stream) error {
	c.waitFor(overlapMax, func() bool {
		return old.isEnded || next.isEnded || next.restoring == 0 || next.heldBytes > heldBytesMax
	})
	if next.isEnded && !old.isEnded {
		return errUnsent
	}
	uncertain := c.session.uncertain
	c.session.uncertain = nil
	if !old.leave(true, flushMax) {
		c.topics.reportMissed(uncertain)
	}
	return nil
}

func (c *Client) receive(event *pb.Event) {
	switch kind := event.Kind.(type) {
	case *pb.Event_Mark:
		c.topics.setPosition(kind.Mark.Topic, kind.Mark.Position)
	case *pb.Event_Gap:
		// After a reconnect, the replies list the topics that may have missed messages.
		if kind.Gap.Reason != pb.Gap_RECONNECTED {
			c.topics.report(toGap(kind.Gap))
		}
	case *pb.Event_Presence:
		if w := c.presences.watches[kind.Presence.Topic]; w != nil {
			w.receive(kind.Presence)
		}
	}
}

// ask sends a request that is safe to repeat, until a node replies. accept runs if it succeeds.
func (c *Client) ask(
	ctx context.Context, message *pb.Request, accept func(*stream, *pb.Reply),
) (*pb.Reply, error) {
	for {
		s, err := c.ready(ctx, &c.session.sender)
		if err != nil {
			return nil, err
		}
		if message.GetWatch() != nil && s.updating > 0 { // See restoreWatches.
			c.pause()
			continue
		}
		reply, err := s.await(ctx, s.ask(message, func(reply *pb.Reply) {
			if reply.Error == nil && s == c.session.newest {
				accept(s, reply)
			}
		}))
		hasMoved := s != c.session.newest
		if !hasMoved && err != errUnsent && !errors.Is(err, ErrOutcomeUnknown) {
			return reply, err
		}
		c.pause()
	}
}

// release sends an unsubscribe or an unwatch. A later stream does not need it.
func (c *Client) release(message *pb.Request) { c.session.newest.ask(message, nil) }

// query calls a method that only reads, until a node answers or a proxy denies access.
func (c *Client) query(ctx context.Context, method string, in, out proto.Message) error {
	if _, err := marshal(in); err != nil {
		return err
	}
	for {
		s, err := c.ready(ctx, &c.session.sender)
		if err != nil {
			return err
		}
		var trailer metadata.MD
		if c.session.hasProxy && s.queryConn == nil {
			if s.queryConn, err = c.newConn(s.address, &socket{onGoAway: func() {}}, repeatMax); err != nil {
				return err
			}
		}
		s.conn.socket.calls.Add(1)
		conn, keyed := either(s.queryConn, s.conn.ClientConn), c.withKey(ctx)
		c.unlocked(func() {
			err = conn.Invoke(keyed, "/waxwing.v1."+method, in, out, grpc.Trailer(&trailer))
		})
		if err == nil {
			return nil
		}
		if refusal := proxyRefusal(s.address, err, trailer); refusal != nil {
			return refusal
		}
		if err = statusError(err, trailer); !isTemporary(err) {
			return err
		}
		if c.pause(); ctx.Err() != nil {
			return ErrNoNode.with("%w; the last try failed: %v", ctx.Err(), err)
		}
	}
}
