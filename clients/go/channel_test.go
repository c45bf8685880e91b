package waxwing

import (
	"context"
	"testing"
)

func receive[T any](c *cluster, from <-chan T) (value T) {
	c.Helper()
	select {
	case value = <-from:
	case <-c.ctx.Done():
		c.Fatal("the channel is still empty")
	}
	return value
}

func TestEndedChannelKeepsEventAndPosition(t *testing.T) {
	c := newCluster(t, 1)
	for _, ending := range []string{"context", "subscription", "room", "client"} {
		client, topic := c.connect(0), "history:"+ending
		room, err := client.Join(c.ctx, topic, JoinOptions{})
		c.ok(err)
		ctx, cancel := context.WithCancel(c.ctx)
		events := room.Events(ctx)
		c.publish(client, topic, "first", "second")
		first := receive(c, events)
		c.equal(describe(first.Event), "first")
		c.untilLocked(client, "the channel offers more", func() bool {
			return room.isBusy && describe(room.page[0]) == "second"
		})
		for _, since := range []string{first.Position, room.Position(topic)} {
			resumed, err := client.Join(c.ctx, topic, JoinOptions{Since: since})
			c.ok(err)
			c.expect(resumed, "second")
		}
		map[string]func(){
			"context": cancel, "subscription": room.Subscription.Close, "room": room.Close,
			"client": func() { client.Close() },
		}[ending]()
		c.untilLocked(client, "the goroutine ends", func() bool { return len(room.channels) == 0 })
		c.equal(receive(c, events), Received{})
		c.expect(room, "second")
	}
}

func TestChannelClosesAfterItsError(t *testing.T) {
	c := newCluster(t, 1)
	room, err := c.connect(0).Join(c.ctx, "history:a", JoinOptions{Since: "nonsense"})
	c.ok(err)
	events := room.Events(c.ctx)
	c.is(receive(c, events).Err, ErrInvalid)
	c.equal(receive(c, events), Received{})
}
