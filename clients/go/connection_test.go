package waxwing

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

func TestConnectionEventsArriveInOrder(t *testing.T) {
	c, events := newCluster(t, 2), make(chan ConnectionEvent)
	client := c.connectWith(Options{OnConnection: func(event ConnectionEvent) {
		events <- event
		panic("the client survives this")
	}})
	c.stop(0, syscall.SIGTERM)
	c.until("the client moves", func() bool { return client.Node() == "1" })
	c.stop(1, syscall.SIGKILL)
	c.start(c.nodes...)
	c.publish(client, "a", "a blocked callback delays no call")
	for _, wanted := range [][]any{{Moved, 1, false}, {Disconnected, 1, true}, {Reconnected, client.Node(), false}} {
		event := receive(c, events)
		c.equal([]any{event.Change, event.Node, event.Err != nil}, wanted)
	}
}

func TestPatternReceivesGapDespiteHistory(t *testing.T) {
	c := newCluster(t, 1)
	sub, err := c.connect(0).SubscribeWith(c.ctx, SubscribeOptions{Patterns: []string{"history:*"}})
	c.ok(err)
	c.stop(0, syscall.SIGKILL)
	c.start(c.nodes...)
	c.expect(sub, "gap reconnected 0")
}

// stalledStream sends nothing until its channel closes.
type stalledStream struct {
	grpc.ClientStream
	open chan bool
}

func (s stalledStream) SendMsg(frame any) error {
	<-s.open
	return s.ClientStream.SendMsg(frame)
}

func TestCancelledUnsentCallsNeverHappen(t *testing.T) {
	c := newCluster(t, 1)
	client, open, results := c.connect(0), make(chan bool), make(chan error, 3)
	room, err := client.Join(c.ctx, "a", JoinOptions{Key: "ann"})
	c.ok(err)
	s := client.session.newest
	c.untilLocked(client, "the writer waits", func() bool { return s.writable.hasFirst })
	client.mu.Lock()
	s.rpc = stalledStream{s.rpc, open}
	s.fence()
	client.mu.Unlock()
	c.untilLocked(client, "the writer stalls", func() bool { return len(s.queue) == 0 })
	ctx, cancel := context.WithCancel(c.ctx)
	go func() { _, err := client.Publish(ctx, "a", []byte("late")); results <- err }()
	go func() { _, err := client.Track(ctx, "a", TrackOptions{Key: "late"}); results <- err }()
	go func() { results <- room.Update(ctx, []byte("late")) }()
	c.untilLocked(client, "the calls are queued", func() bool { return len(s.queue) == 3 })
	cancel()
	failures := []error{<-results, <-results, <-results}
	close(open)
	c.publish(client, "a", "end")
	c.expect(room, "end")
	_, err = client.Track(c.ctx, "a", TrackOptions{Key: "bob"})
	c.ok(err)
	c.expect(room, "+bob")
	for _, err := range failures {
		c.is(err, ErrNoNode)
		c.is(err, context.Canceled)
	}
}

// sendCounter counts the frames of a stream.
type sendCounter struct {
	grpc.ClientStream
	frames atomic.Int64
}

func (s *sendCounter) SendMsg(frame any) error {
	s.frames.Add(1)
	return s.ClientStream.SendMsg(frame)
}

func TestClientWithoutRequestsSendsFrames(t *testing.T) {
	c := newCluster(t, 1)
	client := c.connect(0)
	client.mu.Lock()
	s := client.session.newest
	counter := &sendCounter{ClientStream: s.rpc}
	s.rpc = counter
	client.mu.Unlock()
	c.until("the client sends a frame", func() bool { return counter.frames.Load() > 0 })
	c.publish(client, "a", "the node has accepted the frame")
}

func TestCallsHave20SecondsByDefault(t *testing.T) {
	options := Options{Nodes: []string{"127.0.0.1:1"}}
	if err := options.complete(); err != nil || options.Timeout != 20*time.Second {
		t.Fatal(options.Timeout, err)
	}
}

func TestRefusalOfAProxyEndsARead(t *testing.T) {
	c := newCluster(t, 1)
	for status, code := range map[int]string{403: "forbidden", 401: "unauthenticated"} {
		status := status
		refuse := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
		proxy := httptest.NewUnstartedServer(http.HandlerFunc(refuse))
		proxy.EnableHTTP2 = true
		proxy.StartTLS()
		defer proxy.Close()
		trust := credentials.NewTLS(proxy.Client().Transport.(*http.Transport).TLSClientConfig)
		conn, err := grpc.Dial(proxy.Listener.Addr().String(), grpc.WithTransportCredentials(trust))
		c.ok(err)
		client := c.connect(0)
		client.mu.Lock()
		client.session.sender.queryConn = conn
		client.mu.Unlock()
		ctx, cancel := context.WithTimeout(c.ctx, 10*time.Second)
		defer cancel()
		_, err = client.Who(ctx, "room")
		c.is(err, &Error{Code: code})
		c.equal(strings.Contains(err.Error(), "a proxy at"), true)
	}
}

func TestVariablesOfCommandsFillIn(t *testing.T) {
	c := &cluster{T: t}
	for _, own := range []string{"", "127.0.0.1:2"} {
		t.Setenv("WAXWING_NODES", own)
		t.Setenv("WAXWING_NODE", "127.0.0.1:1")
		var options Options
		c.ok(options.complete())
		c.equal(options.Nodes, []string{either(own, "127.0.0.1:1")})
	}
	t.Setenv("WAXWING_TLS_CA", filepath.Join(t.TempDir(), "missing"))
	c.is(new(Options).complete(), os.ErrNotExist)
}
