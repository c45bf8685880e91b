package waxwing

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

func (c *cluster) joinGroup(client *Client, prefetch int) *Member {
	c.Helper()
	options := GroupOptions{Topics: []string{"orders"}, Prefetch: prefetch}
	member, err := client.JoinGroup(c.ctx, "billing", options)
	c.ok(err)
	return member
}

func TestAbandonedMessagesBecomeGap(t *testing.T) {
	c := newCluster(t, 1)
	client := c.connect(0)
	quitter := c.joinGroup(client, 0)
	c.publish(client, "orders", "read", "unread")
	c.expect(quitter, "read")
	c.untilLocked(client, "the message has arrived", func() bool { return len(quitter.queue) == 1 })
	stayer := c.joinGroup(client, 0)
	c.is(quitter.Close(), ErrClosed)
	c.expect(stayer, "gap member_lost 0")
}

func TestOnlyMemberCloseCompletesDrain(t *testing.T) {
	c := newCluster(t, 1)
	other := c.connect(0)
	for _, closesClient := range []bool{false, true} {
		client := c.connect(0)
		quitter := c.joinGroup(client, 0)
		c.publish(other, "orders", "first")
		c.expect(quitter, "first")
		stayer := c.joinGroup(other, 0)
		if quitter.Drain(); !closesClient {
			c.ok(quitter.Close())
		}
		c.ok(client.Close())
		if closesClient {
			c.expect(stayer, "gap member_lost 0")
		}
		c.publish(other, "orders", "second")
		c.expect(stayer, "second")
		stayer.Drain()
		_, err := stayer.Next(c.ctx)
		c.is(err, ErrClosed)
	}
}

func TestPanicAfterDrainBecomesGap(t *testing.T) {
	c := newCluster(t, 1)
	client := c.connect(0)
	for _, fail := range []func(){func() { panic("oh") }, runtime.Goexit} {
		quitter := c.joinGroup(client, 0)
		c.publish(client, "orders", "first")
		c.expect(quitter, "first")
		stayer, ended := c.joinGroup(client, 0), make(chan any)
		go func() {
			defer func() { ended <- recover() }()
			defer quitter.Close()
			quitter.Drain()
			fail()
		}()
		<-ended
		c.expect(stayer, "gap member_lost 0")
		stayer.Drain()
		_, err := stayer.Next(c.ctx)
		c.is(err, ErrClosed)
	}
}

func TestRevokedKeyEndsMember(t *testing.T) {
	c := newCluster(t, 1)
	member, replaced := c.joinGroup(c.connect(0), 0), `app = [{name="shop", secrets=[2]}]`
	c.ok(os.WriteFile(filepath.Join(c.folder, "waxwing.app.toml"), []byte(replaced), 0o600))
	_, err := member.Next(c.ctx)
	c.is(err, &Error{Code: "unauthenticated"})
}

func TestFailedRequestNamesItsCause(t *testing.T) {
	c := newCluster(t, 1)
	client := c.connect(0)
	_, err := client.Request(c.ctx, "price", nil)
	c.is(err, ErrNoResponders)
	hanging, large := make(chan bool, 2), make([]byte, client.session.newest.frameMax)
	service, err := client.Serve(c.ctx, "price", func(ctx context.Context, m Message) ([]byte, error) {
		switch m.Event {
		case "panic":
			panic("oh")
		case "large":
			return large, nil
		case "hang":
			hanging <- true
			<-ctx.Done()
		}
		return nil, errors.New(string(m.Data))
	})
	c.ok(err)
	for _, row := range []struct{ event, data, wanted string }{
		{"", "sold out", "sold out"}, {"", "", "has failed"}, {"", "a\xff", "a?"},
		{"panic", "", "panic: oh"}, {"large", "", "too large"},
	} {
		_, err := client.RequestWith(c.ctx, "price", []byte(row.data), RequestOptions{Event: row.event})
		if c.is(err, ErrRequestFailed); !strings.Contains(err.Error(), row.wanted) {
			t.Errorf("got %v, want %s", err, row.wanted)
		}
	}
	go func() {
		<-hanging
		c.nodes[0].process.Process.Kill()
	}()
	c.joinGroup(client, 0) // It never responds.
	short, cancel := context.WithTimeout(c.ctx, 50*time.Millisecond)
	defer cancel()
	_, err = client.Request(short, "orders", nil)
	c.is(err, context.DeadlineExceeded)
	_, err = client.RequestWith(c.ctx, "price", nil, RequestOptions{Event: "hang"})
	c.is(err, ErrOutcomeUnknown)
	c.is(service.Drain(short), context.DeadlineExceeded)
	<-service.Done()
}

func TestCloseAnswersRunningRequests(t *testing.T) {
	const count = 4
	c := newCluster(t, 1)
	server, caller := c.connect(0), c.connect(0)
	started, release, results := make(chan bool, count), make(chan bool), make(chan error, count+1)
	options := ServeOptions{Patterns: []string{"p*"}, Concurrency: count + 1}
	_, err := server.ServeWith(c.ctx, options, func(_ context.Context, m Message) ([]byte, error) {
		if m.Topic == "price" {
			started <- true
			<-release
		}
		return nil, nil
	})
	c.ok(err)
	request := func(topic string) error {
		_, err := caller.Request(c.ctx, topic, nil)
		return err
	}
	for i := 0; i < count; i++ {
		go func() { results <- request("price") }()
	}
	c.until("the handlers run at once", func() bool { return len(started) == count })
	for i := 0; i < 3*count; i++ { // Slow handlers don't hold back the credit of others.
		c.ok(request("ping"))
	}
	go func() { results <- server.Close() }()
	c.until("the service has left", func() bool {
		published, err := caller.Publish(c.ctx, "ping", nil)
		return err == nil && published.Subscriptions == 0
	})
	close(release)
	for i := 0; i <= count; i++ {
		c.ok(<-results)
	}
}

func TestHandlerEndsItsServiceAndStillReplies(t *testing.T) {
	c := newCluster(t, 1)
	caller := c.connect(0)
	for _, topic := range []string{"drain", "close"} {
		client, own := c.connect(0), make(chan *Service, 1)
		service, err := client.Serve(c.ctx, topic, func(context.Context, Message) ([]byte, error) {
			if topic == "close" {
				return []byte("bye"), client.Close()
			}
			return []byte("bye"), (<-own).Drain(c.ctx)
		})
		c.ok(err)
		own <- service
		reply, err := caller.Request(c.ctx, topic, nil)
		c.equal([]any{string(reply), err}, []any{"bye", nil})
		receive(c, service.Done())
		c.ok(client.Close())
	}
}

func TestServeRefusesPatternAsTopic(t *testing.T) {
	c := newCluster(t, 1)
	client := c.connect(0)
	handler := func(context.Context, Message) ([]byte, error) { return nil, nil }
	for _, topic := range []string{"users.*", "users.?", "users.[ab]"} {
		_, err := client.Serve(c.ctx, topic, handler)
		c.is(err, ErrInvalid)
		_, err = client.ServeWith(c.ctx, ServeOptions{Patterns: []string{Literal(topic)}}, handler)
		c.ok(err)
		_, err = client.Request(c.ctx, topic, nil)
		c.ok(err)
	}
}
