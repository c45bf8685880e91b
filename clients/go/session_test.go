package waxwing

import (
	"context"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"waxwing.invalid/waxwing/internal/pb"
)

// script plays the nodes of a client that watches "room". It holds the client's lock.
type script struct {
	*cluster
	client *Client
	watch  *watch
}

func newScript(t *testing.T, keys ...string) script {
	client := &Client{topics: newTopics(), presences: newPresences()}
	client.life, client.end = context.WithCancel(context.Background())
	client.mu.Lock()
	t.Cleanup(func() { client.end(); client.mu.Unlock() })
	w := &watch{topic: "room", isAccepted: true, roster: roster{}}
	client.presences.watches["room"] = w
	for _, key := range keys {
		client.presences.tracked[presenceName{key: key}] = &pb.TrackRequest{Key: key}
	}
	return script{&cluster{T: t}, client, w}
}

func (c script) resume() *stream {
	s := &stream{
		client: c.client, conn: &connection{}, cancel: func() {}, receive: c.client.receive, isHolding: true,
		welcome: &pb.Welcome{Resumed: true}, frameMax: frameBytesMax, pending: map[uint64]*request{},
	}
	c.client.restorePresences(s)
	c.client.session.newest, c.client.session.sender = s, s
	return s
}

// answer replies to the queued requests, and returns their kinds.
func (c script) answer(s *stream, refusal *pb.Error) (kinds []string) {
	for range s.queue {
		r, frame := shift(&s.queue), &pb.ClientFrame{}
		c.ok(proto.Unmarshal(r.frame, frame))
		message := frame.Requests[0].ProtoReflect()
		kind := message.WhichOneof(message.Descriptor().Oneofs().ByName("kind"))
		name, request := string(kind.Name()), frame.Requests[0]
		if request.GetTrack().GetRestores() {
			name = "restore"
		}
		kinds = append(kinds, name)
		s.onReply(&pb.Reply{Id: r.id, Error: refusal})
	}
	return kinds
}

func TestMoveIgnoresPresenceOfOldStream(t *testing.T) {
	c := newScript(t)
	old, next := c.resume(), c.resume()
	join := &pb.PresenceEvent{Topic: "room", Joins: []*pb.PresenceEntry{{Key: "ann"}}}
	for people, s := range []*stream{old, next} {
		s.deliver()
		s.onEvent(&pb.Event{Kind: &pb.Event_Presence{Presence: join}})
		c.equal(len(c.watch.roster), people)
	}
}

func TestMoveWaitsOnlyForRestoringRequests(t *testing.T) {
	c := newScript(t, "ann")
	old, next := c.resume(), c.resume()
	c.client.spawn(func() { _ = c.client.takeOver(old, next) })
	for len(next.queue) > 0 {
		c.equal(c.client.waitFor(retryPause, func() bool { return old.hasBye }), false)
		c.answer(next, nil)
		c.client.changed.notify()
	}
	next.fence()
	ctx, cancel := context.WithTimeout(c.client.life, overlapMax/2)
	defer cancel()
	c.ok(c.client.wait(ctx, &old.writable, func() bool { return old.hasBye }))
}

func TestSessionRepeatsAnsweredUntracks(t *testing.T) {
	c := newScript(t)
	s := c.resume()
	for _, key := range []string{"ann", "ann", "bob"} {
		(&Tracked{client: c.client, name: presenceName{key: key}}).untrack(0)
		c.answer(s, nil)
	}
	c.client.presences.tracked[presenceName{key: "bob"}] = &pb.TrackRequest{}
	c.equal(c.answer(c.resume(), nil), []string{"untrack", "update"})
	s.welcome.Resumed = false
	c.client.restorePresences(s)
	c.equal(c.answer(s, nil), []string{"untrack", "restore", "watch"})
}

func TestOnlyLastUntracksAreKept(t *testing.T) {
	c := newScript(t)
	for second := int64(0); second < 20; second++ {
		c.client.presences.setEnded(presenceName{}, time.Unix(second, 0))
	}
	c.equal(len(c.client.presences.ended), 6)
}

func TestWatchesFollowRestoredPresences(t *testing.T) {
	c := newScript(t, "ann", "bob")
	s := c.resume()
	c.equal(c.answer(s, &pb.Error{Code: "not_tracked"}), []string{"update", "update"})
	c.equal(c.answer(s, nil), []string{"restore", "restore", "watch"})
}

func TestPendingTrackDoesNotRestore(t *testing.T) {
	c := newScript(t)
	c.client.options.Timeout, c.watch.isAccepted = time.Minute, false
	s, results := c.resume(), make(chan error, 1)
	go func() { _, err := c.client.Track(c.client.life, "room", TrackOptions{Key: "ann"}); results <- err }()
	isQueued := func() bool { return len(s.queue) > 0 }
	c.ok(c.client.wait(c.client.life, &s.writable, isQueued))
	s.finish(ErrNoNode)
	s = c.resume()
	c.ok(c.client.wait(c.client.life, &s.writable, isQueued))
	c.equal(c.answer(s, nil), []string{"track"})
	c.client.unlocked(func() { c.ok(<-results) })
}

func TestWatchOfJoinWaitsForRestoredPresences(t *testing.T) {
	c := newScript(t, "ann")
	s := c.resume()
	before := s.lastID
	ctx, cancel := context.WithTimeout(c.client.life, retryPause)
	defer cancel()
	_, err := c.client.ask(ctx, c.watch.request(), nil)
	c.is(err, context.DeadlineExceeded)
	c.equal(s.lastID, before)
}
