package waxwing

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// reports collects the warnings of a client, and its calls of OnUnconfirmed.
type reports struct {
	mu   sync.Mutex
	text string
}

func (r *reports) logf(format string, values ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.text += fmt.Sprintf(format+"\n", values...)
}

func (r *reports) count(part string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Count(r.text, part)
}

func (c *cluster) connectReporting() (*Client, *reports) {
	r := &reports{}
	return c.connectWith(Options{Logf: r.logf, OnUnconfirmed: func(count int) {
		r.logf("callback %d.", count)
		panic("the client survives this")
	}}), r
}

func (c *cluster) tell(client *Client, topic string, count int) {
	for c.Helper(); count > 0; count-- {
		_, err := client.PublishWith(c.ctx, topic, nil, PublishOptions{Confirm: ConfirmNone})
		c.ok(err)
	}
}

func (c *cluster) untilLocked(client *Client, what string, condition func() bool) {
	c.Helper()
	c.until(what, func() bool {
		client.mu.Lock()
		defer client.mu.Unlock()
		return condition()
	})
}

func (c *cluster) freeze(index int) {
	process := c.nodes[index].process.Process
	c.ok(process.Signal(syscall.SIGSTOP))
	_, err := syscall.Wait4(process.Pid, nil, syscall.WUNTRACED, nil)
	c.ok(err)
}

func TestBreakReportsOnlyUnconfirmedPublishes(t *testing.T) {
	c := newCluster(t, 1)
	client, seen := c.connectReporting()
	s := client.session.newest
	c.tell(client, "a", 5)
	c.untilLocked(client, "a quiet client confirms", func() bool { return s.confirmed == 5 })
	c.freeze(0)
	c.ok(client.Flush(c.ctx))
	c.tell(client, "a", 3)
	short, cancel := context.WithTimeout(c.ctx, time.Millisecond)
	defer cancel()
	c.is(client.Flush(short), context.DeadlineExceeded)
	c.untilLocked(client, "the messages are sent", func() bool { return s.sent == 8 })
	c.stop(0, syscall.SIGKILL)
	c.is(client.Flush(c.ctx), ErrOutcomeUnknown)
	c.ok(client.Flush(c.ctx))
	c.start(c.nodes[0])
	c.tell(client, "a", 2)
	c.ok(client.Flush(c.ctx))
	c.tell(client, "a", 2)
	c.ok(client.Close())
	c.equal([]int{seen.count("up to"), seen.count("up to 3 messages"), seen.count("callback 3.")}, "[1 1 1]")
	c.is(client.Flush(c.ctx), ErrClosed)
}

func TestBreakReportsUnconfirmedResponses(t *testing.T) {
	c := newCluster(t, 1)
	client, seen := c.connectReporting()
	step := make(chan bool)
	_, err := client.Serve(c.ctx, "price", func(context.Context, Message) ([]byte, error) {
		step <- true
		<-step
		return nil, nil
	})
	c.ok(err)
	go client.Request(c.ctx, "price", nil)
	<-step
	c.freeze(0)
	step <- true
	c.untilLocked(client, "the response is sent", func() bool { return client.calls.current.sent == 1 })
	c.stop(0, syscall.SIGKILL)
	c.ok(client.Close())
	c.equal(seen.count("callback 1."), 1)
}

func TestFlushSucceedsAcrossMove(t *testing.T) {
	c := newCluster(t, 2)
	client, seen := c.connectReporting()
	c.during(func() { c.stop(0, syscall.SIGTERM) }, func(int) error {
		if _, err := client.PublishWith(c.ctx, "a", nil, PublishOptions{Confirm: ConfirmNone}); err != nil {
			return err
		}
		return client.Flush(c.ctx)
	})
	c.ok(client.Close())
	c.equal(seen.count("up to"), 0)
}

func TestRefusalsFailOneFlushAndWarnRarely(t *testing.T) {
	c := newCluster(t, 1)
	client, seen := c.connectReporting()
	start := time.Now()
	c.tell(client, strings.Repeat("a", 2000), 1000)
	c.is(client.Flush(c.ctx), &Error{Code: "topic_too_long"})
	c.ok(client.Flush(c.ctx))
	c.until("the client warns", func() bool { return seen.count("refused") > 0 })
	c.equal(seen.count("refused") <= 1+int(time.Since(start)/refusalPause), true)
}
