package waxwing

import (
	"context"
	"testing"
	"time"
)

func TestMessageArrivesOnceWithItsFields(t *testing.T) {
	const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	c := newCluster(t, 1)
	client := c.connectWith(Options{Traceparent: func(context.Context) string { return parent }})
	sub, err := client.SubscribeWith(c.ctx, SubscribeOptions{Topics: []string{"a", "a"}})
	c.ok(err)
	other := c.subscribe(client, "a")
	other.Close()
	_, err = other.Next(c.ctx)
	c.is(err, ErrClosed)
	short, cancel := context.WithTimeout(c.ctx, time.Millisecond)
	defer cancel()
	_, err = sub.Next(short)
	c.is(err, context.DeadlineExceeded)

	_, err = client.PublishWith(c.ctx, "a", nil, PublishOptions{ExcludeSelf: true})
	c.ok(err)
	options := PublishOptions{Event: "e", Headers: map[string]string{"h": "v"}, Once: "key"}
	for _, isRepeat := range []bool{false, true} {
		published, err := client.PublishWith(c.ctx, "a", []byte("x"), options)
		c.equal([]any{published.Repeated, err}, []any{isRepeat, nil})
	}
	event, err := sub.Next(c.ctx)
	c.ok(err)
	m := event.(Message)
	c.equal([]string{m.Topic, string(m.Data), m.Event, m.Headers["h"]}, "[a x e v]")
	c.equal(m.Headers["traceparent"], parent)

	_, err = client.Publish(c.ctx, "a", make([]byte, client.session.newest.frameMax))
	c.is(err, &Error{Code: "frame_too_large"})
	_, err = client.Publish(c.ctx, "\xff", nil)
	c.is(err, ErrInvalid)

	sender := c.connect(0)
	_, err = sender.PublishWith(c.ctx, "a", []byte("last"), PublishOptions{Confirm: ConfirmNone})
	c.ok(err)
	c.ok(sender.Close())
	c.expect(sub, "last")
	_, err = sender.Publish(c.ctx, "a", nil)
	c.is(err, ErrClosed)
}

func TestHealthyClientKeepsItsFirstStream(t *testing.T) {
	c := newCluster(t, 1)
	for i := 0; i < 20; i++ {
		client := c.connect(0)
		c.publish(client, "a", "x")
		c.ok(client.Close())
		c.equal(client.session.newest.welcome.Resumed, false)
	}
}

func TestPatternsMatchAsOnTheNode(t *testing.T) {
	c := newCluster(t, 1)
	client := c.connect(0)
	for _, pattern := range []string{"*", "a*b", "a?", "[c-a]b", "[^a]*", `a\*`, `a[\]*]`, "*b*b"} {
		sub, err := client.SubscribeWith(c.ctx, SubscribeOptions{Patterns: []string{pattern}})
		c.ok(err)
		for _, topic := range []string{"a", "ab", "abcb", "a*", "a]", "bb", "db", "aä"} {
			published, err := client.Publish(c.ctx, topic, []byte(topic))
			c.ok(err)
			if isSent := published.Subscriptions > 0; isSent != matches(pattern, topic) {
				t.Fatalf("%s, %s: the node says %v", pattern, topic, isSent)
			} else if isSent {
				c.expect(sub, topic)
			}
		}
		sub.Close()
	}
}

func TestPositionContinuesInAnotherSubscription(t *testing.T) {
	c := newCluster(t, 1)
	client, texts := c.connect(0), numbers(2600)
	c.publish(client, "history:a", texts[:2500]...)
	options := SubscribeOptions{Topics: []string{"history:a"}, Since: "5m"}
	first, err := client.SubscribeWith(c.ctx, options)
	c.ok(err)
	event, err := first.Next(c.ctx)
	c.ok(err)
	if _, isGap := event.(Gap); isGap { // The node is younger than 5 minutes.
		c.expect(first, "0")
	}
	c.expect(first, texts[1:10]...)
	options.Since = first.Position("history:a")
	second, err := client.SubscribeWith(c.ctx, options)
	c.ok(err)
	c.publish(client, "history:a", texts[2500:]...)
	c.expect(second, texts[10:]...)
	c.publish(client, "history:a", "end")
	c.expect(second, "end")

	plain, err := client.SubscribeWith(c.ctx, SubscribeOptions{Topics: []string{"a"}, Since: "1"})
	c.ok(err)
	c.expect(plain, "gap no_history 0")
}

func TestSlowReaderReceivesHistoryOrGap(t *testing.T) {
	c := newCluster(t, 1)
	client, texts := c.connect(0), numbers(unreadEventsMax+7)
	for topic, wanted := range map[string][]string{
		"history:a": texts,
		"a":         append(numbers(unreadEventsMax), "gap slow_subscriber 7"),
	} {
		sub, fence := c.subscribe(client, topic), c.subscribe(client, "fence")
		c.publish(client, topic, texts...)
		c.publish(client, "fence", "x")
		c.expect(fence, "x")
		c.expect(sub, wanted...)
		c.publish(client, topic, "end")
		c.expect(sub, "end")
	}
}

func TestRoomReportsPeopleNotDevices(t *testing.T) {
	c := newCluster(t, 1)
	ann, bob := c.connect(0), c.connect(0)
	room, err := ann.Join(c.ctx, "room", JoinOptions{Key: "ann"})
	c.ok(err)
	phone, err := bob.Join(c.ctx, "room", JoinOptions{Key: "bob", ID: "1"})
	c.ok(err)
	c.equal(len(phone.People()), 2)
	c.expect(room, "+bob")
	c.ok(phone.Update(c.ctx, []byte("away")))
	c.expect(room, "~bob 1 away")
	_, err = bob.Track(c.ctx, "room", TrackOptions{Key: "bob", ID: "2", Meta: []byte("desk")})
	c.ok(err)
	c.expect(room, "~bob 2 away")
	people, err := ann.Who(c.ctx, "room")
	c.ok(err)
	c.equal(people, room.People())
	phone.Close()
	c.expect(room, "~bob 1 desk")
	c.ok(bob.Close())
	c.expect(room, "-bob")
}

func TestOlderHandleUpdatesPresence(t *testing.T) {
	c := newCluster(t, 1)
	client, tab := c.connect(0), TrackOptions{Key: "ann", ID: "laptop"}
	older, err := client.Track(c.ctx, "room", tab)
	c.ok(err)
	_, err = client.Track(c.ctx, "room", tab)
	c.ok(err)
	c.ok(older.Update(c.ctx, []byte("typing")))
	older.End(0)
	room, err := client.Join(c.ctx, "room", JoinOptions{Key: "bob"})
	c.ok(err)
	c.equal(string(room.People()[0].Presences[0].Meta), "typing")
}

func TestLeftRoomLingers(t *testing.T) {
	c := newCluster(t, 1)
	client := c.connect(0)
	ann, err := client.Join(c.ctx, "room", JoinOptions{Key: "ann"})
	c.ok(err)
	bob, err := client.Join(c.ctx, "room", JoinOptions{Key: "bob"})
	c.ok(err)
	watcher, err := client.Join(c.ctx, "room", JoinOptions{})
	c.ok(err)
	ann.Leave(2 * time.Minute)
	ann.Close()
	bob.Leave(time.Millisecond)
	c.expect(watcher, "-bob")
	c.equal(len(watcher.People()), 1)
}

func TestLateReaderReceivesAllSinceSubscribing(t *testing.T) {
	c := newCluster(t, 1)
	client := c.connect(0)
	c.publish(client, "history:a", "a", "b", "c")
	sub, err := client.SubscribeWith(c.ctx, SubscribeOptions{Topics: []string{"history:a"}, Since: "2"})
	c.ok(err)
	room, err := client.Join(c.ctx, "history:a", JoinOptions{Since: "2"})
	c.ok(err)
	resumed, err := client.Join(c.ctx, "history:a", JoinOptions{Since: room.Position("history:a")})
	c.ok(err)
	texts := append([]string{"b", "c"}, numbers(unreadEventsMax+7)...)
	c.publish(client, "history:a", texts[2:]...)
	for _, reader := range []source{sub, room, resumed} {
		c.expect(reader, texts...)
	}
}

func TestLateHistoryPageKeepsQueuedMessages(t *testing.T) {
	c := newCluster(t, 1)
	client := c.connect(0)
	live := c.subscribe(client, "history:a")
	client.mu.Lock() // as if fixStart had failed
	late, err := client.subscribe(c.ctx, SubscribeOptions{Topics: []string{"history:a"}, Since: "2"})
	client.mu.Unlock()
	c.ok(err)
	for _, texts := range [][]string{numbers(10), {"end"}} {
		c.publish(client, "history:a", texts...)
		c.expect(live, texts...)
		c.expect(late, texts...)
	}
}

func TestQueryWithInvalidTextFailsWithoutRetry(t *testing.T) {
	c := newCluster(t, 1)
	client := c.connect(0)
	_, err := client.Who(c.ctx, "\xff")
	c.is(err, ErrInvalid)
	room, err := client.Join(c.ctx, "history:a", JoinOptions{Since: "\xff"})
	c.ok(err)
	_, err = room.Next(c.ctx)
	c.is(err, ErrInvalid)
}

func TestEachSubscriptionReceivesLatestValueOnce(t *testing.T) {
	c := newClusterWith(t, 1, `[[app]]
name = "plant"
rule = [{pattern = "pump:*", latest = true}, {pattern = "log:*", latest = true, history = "100 5m"}]`)
	client := c.connect(0)
	for name, prepare := range map[string]func(topic string){
		"second": func(topic string) { c.expect(c.subscribe(client, topic), "value") },
		"repeated": func(topic string) {
			first := c.subscribe(client, topic)
			c.expect(first, "value")
			first.Close()
		},
		"covered": func(topic string) {
			_, err := client.SubscribeWith(c.ctx, SubscribeOptions{Patterns: []string{topic + "*"}})
			c.ok(err)
		},
	} {
		for _, topic := range []string{"pump:" + name, "log:" + name} {
			c.Log(topic)
			c.publish(client, topic, "old", "value")
			prepare(topic)
			sub := c.subscribe(client, topic)
			c.publish(client, topic, "next", "end")
			c.expect(sub, "value", "next", "end")
		}
	}
}
