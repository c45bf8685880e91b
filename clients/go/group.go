// Members of groups. Each has a stream of its own, whose credit limits the queue. A member never
// drops a message in silence: without a bye, the node reports a gap to the other members. So a
// drain stops taking messages, and sends the bye when the application has handled the last one.

package waxwing

import (
	"context"
	"runtime"
	"time"

	"waxwing.invalid/waxwing/internal/pb"
)

const (
	prefetchMax = 1 << 20
	// Longest delay before the client returns a handled message's credit.
	creditDelay = 50 * time.Millisecond
)

// GroupOptions are the options of JoinGroup.
type GroupOptions struct {
	Topics, Patterns []string
	// Prefetch is about how many messages the member holds before Next returns them. Default: 256.
	Prefetch int
}

// Member receives a share of a group's messages.
type Member struct {
	client   *Client
	group    string
	names    *pb.SubscribeRequest
	prefetch int

	streams   map[*stream]int // with the credit that each is owed
	queue     []delivery
	running   int // events that are taken and not consumed
	readers   int // calls that wait for an event
	hasTimer  bool
	news      signal
	isLeaving bool
	isLast    bool  // Next has returned no event since Drain
	isClosing bool  // the application has handled the events that it has taken
	err       error // why no events follow
}

type delivery struct {
	event   Event
	from    *stream // nil for a gap
	arrived time.Time
}

// JoinGroup shares the messages of topics with the group's other members: each goes to one of them.
func (c *Client) JoinGroup(ctx context.Context, group string, o GroupOptions) (*Member, error) {
	ctx, leave := c.enter(ctx)
	defer leave()
	return c.joinGroup(ctx, group, o)
}

func (c *Client) joinGroup(ctx context.Context, group string, o GroupOptions) (*Member, error) {
	if len(o.Topics)+len(o.Patterns) == 0 {
		return nil, ErrInvalid.with("no topic; set Topics or Patterns")
	}
	if o.Prefetch < 0 || o.Prefetch > prefetchMax {
		const text = "Prefetch or Concurrency is %d; pass 1 to %d"
		return nil, ErrInvalid.with(text, o.Prefetch, prefetchMax)
	}
	m := &Member{
		client: c, group: group, prefetch: either(o.Prefetch, 256), streams: map[*stream]int{},
		names: &pb.SubscribeRequest{Topics: clone(o.Topics), Patterns: clone(o.Patterns)},
	}
	for ; ; c.pause() {
		first, err := c.tryNodes(ctx, c.candidates(nil), nil, &c.isClosed, func(s *stream) error {
			return m.join(ctx, s, nil)
		})
		if err == nil {
			c.spawn(func() { m.keep(first) })
			return m, nil
		}
		if !isTemporary(err) || ctx.Err() != nil {
			return nil, err
		}
	}
}

// Next waits for the next Message or Gap. If ctx ends first, you can call it again.
func (m *Member) Next(ctx context.Context) (Event, error) {
	m.client.mu.Lock()
	defer m.client.mu.Unlock()
	next, err := m.take(ctx)
	if err == nil {
		m.isLast = false
		m.consume(next)
	}
	return next.event, err
}

// Drain starts to leave the group without a loss. Continue to call Next until it returns ErrClosed.
func (m *Member) Drain() {
	m.client.mu.Lock()
	defer m.client.mu.Unlock()
	m.isLast = true
	m.drain()
}

// Close leaves at once. Unread messages are lost, and the other members receive a gap. Right
// after Drain, they receive none if Next has returned all messages, unless the caller panics.
func (m *Member) Close() error {
	m.client.mu.Lock()
	defer m.client.mu.Unlock()
	if m.isLast && !isUnwinding() {
		m.completeDrain()
	}
	unread := len(m.queue)
	m.queue = nil
	if m.end(ErrClosed); unread > 0 {
		return ErrClosed.with("%d unread events are lost; call Drain, and read to the end", unread)
	}
	return nil
}

// isUnwinding reports whether a panic or runtime.Goexit runs the caller as a deferred call. Unlike
// recover, it does not stop the panic, and also works below a deferred function.
func isUnwinding() bool {
	var calls [64]uintptr
	frames := runtime.CallersFrames(calls[:runtime.Callers(0, calls[:])])
	for {
		frame, more := frames.Next()
		if frame.Function == "runtime.gopanic" || frame.Function == "runtime.Goexit" {
			return true
		}
		if !more {
			return false
		}
	}
}

func (m *Member) drain() {
	m.isLeaving = true
	m.client.changed.notify()
}

// completeDrain waits briefly for the bye of a draining member that has no unread events.
func (m *Member) completeDrain() {
	ctx, cancel := context.WithTimeout(m.client.life, byeMax)
	defer cancel()
	m.isClosing = true
	m.news.notify()
	// The caller ends the member in any case.
	_ = m.client.wait(ctx, &m.news, func() bool { return !m.isLeaving || m.err != nil || len(m.queue) > 0 })
}

func (m *Member) end(err error) {
	if m.err == nil {
		m.err = err
	}
	for s := range m.streams {
		s.finish(err)
	}
	m.drain()
	m.news.notify()
}

func (m *Member) join(ctx context.Context, s, old *stream) error {
	ctx, cancel := context.WithTimeout(ctx, m.client.options.Timeout)
	defer cancel()
	if err := s.openPlain(ctx, old); err != nil {
		return err
	}
	m.streams[s] = 0
	s.receiveBatch = func(b batch) {
		arrived := time.Now()
		for _, message := range b.messages {
			m.put(delivery{message, s, arrived})
		}
	}
	s.receive = func(event *pb.Event) {
		if gap := event.GetGap(); gap != nil {
			m.put(delivery{event: toGap(gap)})
		}
	}
	if err := m.subscribe(ctx, s); err != nil {
		s.finish(err)
		delete(m.streams, s)
		return err
	}
	return nil
}

func (m *Member) subscribe(ctx context.Context, s *stream) error {
	join := &pb.Request{Kind: &pb.Request_JoinGroup{JoinGroup: m.group}, Prefetch: uint32(m.prefetch)}
	if m.isLeaving {
		return ErrClosed
	}
	if _, err := s.await(ctx, s.ask(join, nil)); err != nil {
		return err
	}
	s.credit(m.prefetch)
	reply, err := s.await(ctx, s.ask(subscribeTo(m.names), nil))
	if err != nil {
		return err
	}
	return refusedTopic(reply)
}

// keep replaces the stream when it breaks or receives a GoAway, until the member leaves.
func (m *Member) keep(current *stream) {
	c := m.client
	defer m.end(ErrClosed)
	for current != nil {
		old := current
		if c.wait(c.life, &c.changed, func() bool { return old.mustLeave || m.isLeaving }) != nil {
			return
		}
		current = c.reconnect(old, &m.isLeaving, func(s *stream) error {
			err := m.join(c.life, s, old)
			if hasCode(err, "forbidden", "unauthenticated") {
				m.end(err)
			}
			return err
		})
		hasAll := current == nil && m.awaitHandled(old)
		if !old.leave(false, c.options.Timeout) && !hasAll && m.err == nil && !c.isClosed {
			m.put(delivery{event: Gap{Reason: "reconnected"}})
		}
		delete(m.streams, old)
	}
}

// awaitHandled stops taking messages, and waits until the application wants one after the last. It
// returns false if further ones may arrive, because the node has not answered.
func (m *Member) awaitHandled(s *stream) bool {
	c, stop := m.client, &pb.Request{Kind: &pb.Request_StopTaking{StopTaking: &pb.StopTaking{}}}
	if s.isEnded {
		return false
	}
	ctx, cancel := context.WithTimeout(c.life, c.options.Timeout)
	defer cancel()
	if _, err := s.await(ctx, s.ask(stop, nil)); err != nil {
		return false
	}
	isHandled := func() bool {
		return m.err != nil || (m.readers > 0 || m.isClosing) && len(m.queue)+m.running == 0
	}
	if c.wait(c.life, &m.news, isHandled) != nil {
		s.finish(ErrClosed)
	}
	return true
}

func (m *Member) put(next delivery) {
	m.queue = append(m.queue, next)
	m.news.notify()
}

func (m *Member) take(ctx context.Context) (delivery, error) {
	if err := ctx.Err(); err != nil {
		return delivery{}, err
	}
	if m.readers++; m.isLeaving {
		m.news.notify()
	}
	defer func() { m.readers-- }()
	err := m.client.wait(ctx, &m.news, func() bool {
		if len(m.queue) == 0 {
			return m.err != nil
		}
		return m.running < m.prefetch
	})
	if err != nil {
		return delivery{}, err
	}
	if len(m.queue) == 0 {
		return delivery{}, m.err
	}
	m.running++
	return shift(&m.queue), nil
}

// consume returns credit in halves of the window that running handlers leave free, or soon.
func (m *Member) consume(done delivery) {
	m.running--
	m.news.notify()
	if owed, ok := m.streams[done.from]; ok {
		m.streams[done.from] = owed + 1
		m.repay(done.from)
	}
}

func (m *Member) repay(s *stream) {
	if owed := m.streams[s]; owed > 0 && 2*owed >= m.prefetch-m.running {
		s.credit(owed)
		m.streams[s] = 0
	} else if owed > 0 && !m.hasTimer {
		m.hasTimer = true
		time.AfterFunc(creditDelay, m.repayAll)
	}
}

func (m *Member) repayAll() {
	m.client.mu.Lock()
	defer m.client.mu.Unlock()
	m.hasTimer = false
	for s, owed := range m.streams {
		if owed > 0 {
			s.credit(owed)
			m.streams[s] = 0
		}
	}
}

func (s *stream) credit(messages int) {
	// This fails only on a stream that needs no more credit.
	_ = s.tell(&pb.Request{Kind: &pb.Request_Credit{Credit: uint32(messages)}})
}
