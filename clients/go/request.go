// Requests and responses. They share one stream, and the client never repeats one.

package waxwing

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"waxwing.invalid/waxwing/internal/pb"
)

const requestTimeout = 5 * time.Second

type calls struct {
	isStarted bool
	current   *stream
	streams   map[*stream]bool // current, and older ones that wait for replies
}

// RequestOptions are the options of RequestWith.
type RequestOptions struct {
	Event   string
	Headers map[string]string
}

// Request sends data to a service and returns its reply. Without a deadline in ctx, it waits 5 s.
// Its usual errors are ErrNoResponders, ErrRequestFailed and ErrOutcomeUnknown.
func (c *Client) Request(ctx context.Context, topic string, data []byte) ([]byte, error) {
	return c.RequestWith(ctx, topic, data, RequestOptions{})
}

// RequestWith is Request with options.
func (c *Client) RequestWith(
	ctx context.Context, topic string, data []byte, o RequestOptions,
) ([]byte, error) {
	call := &pb.CallRequest{Topic: topic, Payload: data, Event: o.Event, Headers: c.traced(ctx, o.Headers)}
	message := &pb.Request{Kind: &pb.Request_Call{Call: call}}
	ctx, cancel := withDefaultTimeout(ctx, requestTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	if left := time.Until(deadline).Milliseconds() + 1; left > 0 && left < 1<<32 {
		call.TimeoutMs = uint32(left)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	reply, err := c.send(ctx, c.callStream(), message, true)
	return reply.GetPayload(), err
}

func (c *Client) callStream() **stream {
	if !c.calls.isStarted {
		c.calls.isStarted = true
		c.spawn(c.keepCalls)
	}
	return &c.calls.current
}

func (c *Client) keepCalls() {
	for {
		old := c.calls.current
		s := c.reconnect(old, &c.isClosed, func(s *stream) error { return s.openPlain(c.life, old) })
		if s == nil {
			return
		}
		c.calls.current, c.calls.streams[s] = s, true
		c.changed.notify()
		if old != nil {
			old.handOver(s)
			c.spawn(func() {
				if c.wait(c.life, &c.changed, old.isIdle) == nil {
					old.leave(false, byeMax)
				}
				delete(c.calls.streams, old)
			})
		}
		if c.wait(c.life, &c.changed, func() bool { return s.mustLeave }) != nil {
			return
		}
	}
}

// flushResponses waits until the nodes have the responses that are queued.
func (c *Client) flushResponses(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, c.options.Timeout)
	defer cancel()
	flushed := map[*stream]bool{}
	for isDone := false; !isDone; {
		isDone = true
		for s := range c.calls.streams {
			if !flushed[s] {
				flushed[s], isDone = true, false
				if _, err := s.await(ctx, s.fence()); err != nil && s.hasBye {
					c.waitFor(byeMax, func() bool { return s.isEnded })
				}
			}
		}
	}
}

// Handler answers a request. The caller receives the text of an error with ErrRequestFailed.
// For a published message, the service discards the reply, and logs the error if there is one.
type Handler func(ctx context.Context, request Message) ([]byte, error)

// ServeOptions are the options of ServeWith.
type ServeOptions struct {
	Topics, Patterns []string
	Group            string // default: "default"
	Concurrency      int    // handlers that run at once; default: 64
}

// Service is a member of a group that runs a handler for each message.
type Service struct {
	member  *Member
	handler Handler
	cancel  context.CancelFunc // of the handlers
	done    chan struct{}
	err     error
}

// Serve answers the requests of a topic until Drain or Close. It returns when requests can arrive.
// It refuses a topic with *, ? or [. ServeWith takes patterns.
func (c *Client) Serve(ctx context.Context, topic string, handler Handler) (*Service, error) {
	return c.ServeWith(ctx, ServeOptions{Topics: []string{topic}}, handler)
}

// ServeWith is Serve with options.
func (c *Client) ServeWith(ctx context.Context, o ServeOptions, handler Handler) (*Service, error) {
	for _, topic := range o.Topics {
		if strings.ContainsAny(topic, "*?[") {
			return nil, &Error{
				Code:    ErrInvalid.Code,
				Message: fmt.Sprintf("the topic %q looks like a pattern", topic),
				Hint:    "pass it in Patterns of ServeWith; use Literal there for exactly this name",
			}
		}
	}
	ctx, leave := c.enter(ctx)
	defer leave()
	group := GroupOptions{o.Topics, o.Patterns, either(o.Concurrency, 64)}
	member, err := c.joinGroup(ctx, either(o.Group, "default"), group)
	if err != nil {
		return nil, err
	}
	life, cancel := context.WithCancel(c.life)
	s := &Service{member: member, handler: handler, cancel: cancel, done: make(chan struct{})}
	c.services[s] = true
	c.spawn(func() { s.run(life) })
	return s, nil
}

// Drain leaves the group, and waits until all received requests are answered. If ctx ends first,
// it cancels the handlers' context. It also returns the error that has ended the service earlier.
// In one of the service's own handlers, it only starts the drain: Done reports the end.
func (s *Service) Drain(ctx context.Context) error {
	if s.member.Drain(); s.member.client.callingService() == s {
		return nil
	}
	select {
	case <-s.done:
		return s.err
	case <-ctx.Done():
		s.cancel()
		return ctx.Err()
	}
}

// callingService returns the service whose handler runs in this goroutine, or nil. A context can't
// show that: Close has none, and a handler may pass any to Drain.
func (c *Client) callingService() *Service {
	value, _ := c.handlers.Load(goroutineID())
	service, _ := value.(*Service)
	return service
}

func goroutineID() string {
	var stack [32]byte // begins like "goroutine 7 [running]:"
	return strings.Fields(string(stack[:runtime.Stack(stack[:], false)]))[1]
}

// Done is closed when the service has ended, also if its key has lost the right.
func (s *Service) Done() <-chan struct{} { return s.done }

func (s *Service) run(ctx context.Context) {
	m, c := s.member, s.member.client
	for {
		next, err := m.take(ctx)
		if err != nil {
			if m.end(err); err != ErrClosed {
				s.err = err
				c.warn("a service of the group %s has ended: %v", m.group, err)
			}
			break
		}
		m.repay(next.from) // One more handler runs, so the free window is smaller.
		c.spawn(func() {
			if !next.hasExpired() {
				s.handle(ctx, next.event)
			}
			m.consume(next)
		})
	}
	if c.wait(ctx, &m.news, func() bool { return m.running == 0 }) == nil {
		c.flushResponses(ctx)
	}
	s.cancel()
	close(s.done)
	delete(c.services, s)
	c.changed.notify()
}

// hasExpired is true for a request whose caller has given up.
func (d delivery) hasExpired() bool {
	message, _ := d.event.(Message)
	timeout, err := strconv.ParseInt(message.Headers["waxwing-timeout-ms"], 10, 64)
	return err == nil && time.Since(d.arrived).Milliseconds() >= timeout
}

func (s *Service) handle(ctx context.Context, event Event) {
	c := s.member.client
	message, ok := event.(Message)
	if !ok {
		m := s.member
		c.warn("the group %s may have lost messages of %q: %s",
			m.group, append(clone(m.names.Topics), m.names.Patterns...), event.(Gap).Reason)
		return
	}
	response := &pb.CallResponse{ReplyTo: message.Headers["waxwing-reply-to"]}
	c.unlocked(func() { response.Payload, response.Error = s.call(ctx, message) })
	if response.ReplyTo == "" {
		if response.Error != "" {
			c.warn("the handler of %s has failed: %s", message.Topic, response.Error)
		}
		return
	}
	ctx, cancel := context.WithTimeout(c.life, c.options.Timeout)
	defer cancel()
	respond := &pb.Request{Kind: &pb.Request_Respond{Respond: response}}
	_, err := c.send(ctx, c.callStream(), respond, false)
	if hasCode(err, "frame_too_large") {
		response.Payload, response.Error = nil, "the reply is too large; send a reference instead"
		_, err = c.send(ctx, c.callStream(), respond, false)
	}
	if err != nil && !errors.Is(err, ErrClosed) {
		c.warn("a reply of %s is lost: %v", message.Topic, err)
	}
}

// call runs the handler, without the lock. As in net/http, a panic fails only its request.
func (s *Service) call(ctx context.Context, message Message) (reply []byte, failure string) {
	id := goroutineID()
	s.member.client.handlers.Store(id, s)
	defer s.member.client.handlers.Delete(id)
	defer func() {
		if cause := recover(); cause != nil {
			failure = fmt.Sprint("panic: ", cause)
			s.member.client.warn("the handler of %s: %s\n%s", message.Topic, failure, debug.Stack())
		}
		failure = strings.ToValidUTF8(failure, "?")
	}()
	reply, err := s.handler(ctx, message)
	if err != nil {
		return nil, either(err.Error(), ErrRequestFailed.Message)
	}
	return reply, ""
}
