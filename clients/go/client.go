// Package waxwing is the client for Waxwing: messages, presence, groups and requests.
//
// A client resumes on another node when its connection breaks, and moves without a loss when a node
// drains. All methods are safe for concurrent use. A context limits only the call that receives it.
package waxwing

import (
	"context"
	"fmt"
	"math/rand"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"
)

const (
	clientName = "waxwing-go/0.8.0"
	warnAfter  = 5 * time.Second
	retryPause = 50 * time.Millisecond
)

// Client is a connection to a cluster. A program needs only one.
type Client struct {
	options  Options
	life     context.Context // ends with Close, and ends all streams
	end      context.CancelFunc
	closing  sync.Once
	handlers sync.Map // the service of each running handler, by goroutineID

	// mu guards the client and all its parts. Unexported methods need it, and release it only while
	// they wait. Code of the application never runs with it.
	mu        sync.Mutex
	changed   signal // a stream has started, ended, become idle or got space
	random    *rand.Rand
	endpoints []string      // the addresses that the nodes report
	conns     []*connection // of the streams, the newest last
	failure   error         // why the last try to connect has failed
	isClosed  bool

	session   session
	topics    topics
	presences presences
	calls     calls
	losses    losses
	services  map[*Service]bool
}

// Connect returns when a node has accepted the client, or when all addresses have failed.
func Connect(ctx context.Context, options Options) (*Client, error) {
	if err := options.complete(); err != nil {
		return nil, err
	}
	c := &Client{options: options, topics: newTopics(), presences: newPresences()}
	c.services, c.calls.streams = map[*Service]bool{}, map[*stream]bool{}
	c.losses = losses{flushes: map[*error]bool{}, warned: map[string]time.Time{}}
	c.random = newRandom()
	c.life, c.end = context.WithCancel(context.Background())
	ctx, leave := c.enter(ctx)
	defer leave()
	first, err := c.tryNodes(ctx, options.Nodes, nil, &c.isClosed, func(s *stream) error {
		return c.attach(ctx, s, nil)
	})
	if err != nil {
		c.end()
		return nil, err
	}
	c.session.oldest = first
	c.spawn(func() { c.keepSession(first) })
	return c, nil
}

// Close drains the services, sends what is queued, and ends all presences and subscriptions.
// Members of groups leave at once, and the other members receive a gap.
// In a handler, it returns at once, and the client closes after the handler's reply.
func (c *Client) Close() (err error) {
	if c.callingService() != nil {
		go func() {
			if err := c.Close(); err != nil {
				c.options.Logf("%v", err)
			}
		}()
		return nil
	}
	c.closing.Do(func() {
		ctx, leave := c.enter(context.Background())
		defer leave()
		defer c.topics.notifyAll()
		defer c.end()
		for service := range c.services {
			service.member.drain()
		}
		if late := c.wait(ctx, &c.changed, func() bool { return len(c.services) == 0 }); late != nil {
			err = fmt.Errorf("waxwing: handlers still run; call Service.Drain first: %w", late)
		}
		c.isClosed = true
		c.changed.notify()
		// Only the newest stream can end the session.
		c.waitFor(handshakeMax, func() bool { return !c.session.isGreeting })
		last := c.session.newest
		last.leave(false, byeMax)
		if left := last.oneWay - last.confirmed; left > 0 && last.queued > 0 && err == nil {
			err = ErrNoNode.with(closedText, left)
		}
		c.reportAtClose()
	})
	return err
}

// Node returns the name of the node that has the session. Empty: none at present.
func (c *Client) Node() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.session.sender; s.isOpen() {
		return s.welcome.Node
	}
	return ""
}

// enter takes the lock and sets the default time limit. The returned function undoes both.
func (c *Client) enter(ctx context.Context) (context.Context, func()) {
	ctx, cancel := withDefaultTimeout(ctx, c.options.Timeout)
	c.mu.Lock()
	return ctx, func() { c.mu.Unlock(); cancel() }
}

func withDefaultTimeout(ctx context.Context, limit time.Duration) (context.Context, func()) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, limit)
}

// spawn runs a task in a goroutine, with the lock.
func (c *Client) spawn(task func()) {
	go func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		task()
	}()
}

func (c *Client) unlocked(task func()) {
	c.mu.Unlock()
	defer c.mu.Lock()
	task()
}

// callBack runs a callback of the application without the lock, and logs a panic.
func (c *Client) callBack(name string, callback func()) {
	defer func() {
		if cause := recover(); cause != nil {
			c.warn("%s: panic: %v", name, cause)
		}
	}()
	c.unlocked(callback)
}

func (c *Client) warn(format string, values ...any) {
	go c.options.Logf("waxwing: "+format, values...)
}

// signal is a condition variable that works with contexts.
type signal struct {
	first    chan struct{} // wakes one waiter, and needs no allocation for the next one
	hasFirst bool
	others   chan struct{}
}

func (s *signal) notify() {
	if s.hasFirst && len(s.first) == 0 {
		s.first <- struct{}{}
	}
	if s.others != nil {
		close(s.others)
		s.others = nil
	}
}

// join returns the channel of a waiter. If that is the first one, it must reset hasFirst later.
func (s *signal) join() chan struct{} {
	if s.hasFirst {
		if s.others == nil {
			s.others = make(chan struct{})
		}
		return s.others
	}
	if s.hasFirst = true; s.first == nil {
		s.first = make(chan struct{}, 1)
	}
	return s.first
}

// wait returns nil when the condition is true, or an error when the context or the client ends.
func (c *Client) wait(ctx context.Context, on *signal, condition func() bool) error {
	return c.waitWith(ctx, on, c.life.Done(), condition)
}

// waitWith needs no end if Close notifies the signal. Many waiters on one channel are slow.
func (c *Client) waitWith(ctx context.Context, on *signal, end <-chan struct{}, condition func() bool) error {
	for !condition() {
		if c.life.Err() != nil {
			return ErrClosed
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		notified := on.join()
		c.unlocked(func() {
			select {
			case <-notified:
			case <-ctx.Done():
			case <-end:
			}
		})
		on.hasFirst = on.hasFirst && notified != on.first
	}
	return nil
}

func (c *Client) waitFor(limit time.Duration, condition func() bool) bool {
	ctx, cancel := context.WithTimeout(c.life, limit)
	defer cancel()
	return c.wait(ctx, &c.changed, condition) == nil
}

func (c *Client) pause() { c.waitFor(retryPause, func() bool { return c.isClosed }) }

// ready waits until the variable holds a stream with space for a request.
func (c *Client) ready(ctx context.Context, current **stream) (*stream, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err := c.wait(ctx, &c.changed, func() bool {
		return c.isClosed || (*current).hasSpace()
	})
	switch {
	case c.isClosed:
		return nil, ErrClosed
	case err != nil && c.failure != nil:
		return nil, ErrNoNode.with("%w; the last try to connect failed: %v", err, c.failure)
	case err != nil:
		return nil, ErrNoNode.with("no node has taken the request: %w", err)
	}
	return *current, nil
}

func (c *Client) withKey(ctx context.Context) context.Context {
	headers := metadata.MD{}
	if c.options.Key != "" {
		headers.Set("authorization", "Bearer "+c.options.Key)
	}
	if c.options.Namespace != "" {
		headers.Set("waxwing-namespace", c.options.Namespace)
	}
	return metadata.NewOutgoingContext(ctx, headers)
}

// candidates returns all known addresses. Those in the GoAway of old come first, then that of the
// session. That of old is the last.
func (c *Client) candidates(old *stream) (addresses []string) {
	known := shuffled(c.random, c.endpoints)
	if s := c.session.sender; s.isOpen() && !s.mustLeave {
		known = append([]string{s.address}, known...)
	}
	var last []string
	if old != nil {
		known, last = append(shuffled(c.random, old.goAway.GetEndpoints()), known...), []string{old.address}
	}
	for _, address := range append(known, c.options.Nodes...) {
		if !has(addresses, address) && !has(last, address) {
			addresses = append(addresses, address)
		}
	}
	return append(addresses, last...)
}

// reconnect tries all nodes until a stream opens. It returns nil when stop becomes true.
func (c *Client) reconnect(old *stream, stop *bool, greet greeter) *stream {
	start, isDone, hasWarned := time.Now(), false, false
	warnOnce := func() {
		if !isDone && !hasWarned && c.failure != nil {
			hasWarned = true
			c.warn("no connection for %v, still trying: %v", warnAfter, c.failure)
		}
	}
	warning := time.AfterFunc(warnAfter, func() { // A round can take longer.
		c.mu.Lock()
		defer c.mu.Unlock()
		if old == nil || old.isEnded {
			warnOnce()
		}
	})
	defer func() { isDone = true; warning.Stop() }()
	for pause := 100 * time.Millisecond; !*stop && !c.isClosed; {
		s, err := c.tryNodes(c.life, c.candidates(old), old, stop, greet)
		if c.failure = err; err == nil {
			if hasWarned {
				c.warn("connected again")
			}
			return s
		}
		if time.Since(start) > warnAfter && err != ErrClosed {
			warnOnce()
		}
		c.waitFor(pause/2+time.Duration(c.random.Int63n(int64(pause/2))), func() bool { return *stop })
		// Behind a load balancer, the client may reach a draining node again at first.
		if pause < time.Second/2 || !old.isOpen() && pause < 2*time.Second {
			pause *= 2
		}
	}
	return nil
}
