// The presences of the session. A resumed session only updates them. Otherwise it would take back a
// presence that another session has taken over. A track with Restores waits on the node in that case.

package waxwing

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"waxwing.invalid/waxwing/internal/pb"
)

// A node that is killed may not have passed on the untracks of this last time.
const untracksKept = 5 * time.Second

type presenceName struct{ topic, key, id string }

type answeredUntrack struct {
	name    presenceName
	message *pb.Request
	at      time.Time
}

type presences struct {
	tracked  map[presenceName]*pb.TrackRequest // the last request that a node has accepted
	handles  map[presenceName][]*Tracked       // the open ones; the last one owns the presence
	ending   map[presenceName]*pb.Request      // untracks without a reply
	ended    []answeredUntrack                 // oldest first; each new stream repeats them
	watches  map[string]*watch
	revision uint64 // rises over all presences, so that nodes recognise repeated requests
}

func newPresences() presences {
	return presences{
		tracked: map[presenceName]*pb.TrackRequest{}, ending: map[presenceName]*pb.Request{},
		handles: map[presenceName][]*Tracked{}, watches: map[string]*watch{},
	}
}

// TrackOptions describe a presence.
type TrackOptions struct {
	Key  string // names the person
	ID   string // names the device or connection; default: random
	Meta []byte // usually JSON
}

// Tracked is a presence of this client. A later Track with the same key and ID takes it over.
type Tracked struct {
	client   *Client
	name     presenceName
	hasEnded bool
}

// Track lists a presence in a topic, until End or until the client closes.
func (c *Client) Track(ctx context.Context, topic string, o TrackOptions) (*Tracked, error) {
	var random [8]byte
	if _, err := rand.Read(random[:]); err != nil {
		return nil, err
	}
	t := &Tracked{client: c, name: presenceName{topic, o.Key, either(o.ID, hex.EncodeToString(random[:]))}}
	ctx, leave := c.enter(ctx)
	defer leave()
	delete(c.presences.ending, t.name)
	c.presences.handles[t.name] = append(c.presences.handles[t.name], t)
	if err := t.set(ctx, o.Meta, false); err != nil {
		// A node may have the request, or an older handle has ended meanwhile.
		if t.forget(); t.owner() == nil && (ctx.Err() != nil || c.presences.tracked[t.name] != nil) {
			t.untrack(0)
		}
		return nil, err
	}
	return t, nil
}

// Update replaces the metadata. It fails with "not_owner" if another client has taken over.
func (t *Tracked) Update(ctx context.Context, meta []byte) error {
	ctx, leave := t.client.enter(ctx)
	defer leave()
	return t.set(ctx, meta, true)
}

// End ends the presence after linger, unless another client tracks the same key and ID until then.
// It does not wait: the client repeats the request until a node has it.
func (t *Tracked) End(linger time.Duration) {
	t.client.mu.Lock()
	defer t.client.mu.Unlock()
	t.end(linger)
}

func (t *Tracked) set(ctx context.Context, meta []byte, isUpdate bool) error {
	p := &t.client.presences
	p.revision++
	track := &pb.TrackRequest{
		Topic: t.name.topic, Key: t.name.key, Id: t.name.id, Meta: clone(meta), Revision: p.revision,
	}
	_, err := t.client.ask(ctx, trackRequest(track, isUpdate), func(*stream, *pb.Reply) {
		known := p.tracked[t.name]
		if known.GetRevision() < track.Revision && (known != nil || !isUpdate) {
			p.tracked[t.name] = track
		}
	})
	return err
}

// owner returns the newest handle of the presence, or nil.
func (t *Tracked) owner() *Tracked {
	if handles := t.client.presences.handles[t.name]; len(handles) > 0 {
		return handles[len(handles)-1]
	}
	return nil
}

func (t *Tracked) forget() {
	all := t.client.presences.handles
	handles := all[t.name]
	delete(all, t.name)
	for _, other := range handles {
		if other != t {
			all[t.name] = append(all[t.name], other)
		}
	}
}

func (t *Tracked) end(linger time.Duration) {
	if owner := t.owner(); owner == t || owner == nil && t.hasEnded {
		t.untrack(linger)
	}
	t.forget()
}

func (t *Tracked) untrack(linger time.Duration) {
	c, name := t.client, t.name
	t.hasEnded = true
	delete(c.presences.handles, name)
	delete(c.presences.tracked, name)
	c.presences.ending[name] = &pb.Request{Kind: &pb.Request_Untrack{Untrack: &pb.UntrackRequest{
		Topic: name.topic, Key: name.key, Id: name.id, Linger: durationpb.New(linger),
	}}}
	c.untrack(c.session.newest, name)
}

func (c *Client) untrack(s *stream, name presenceName) {
	message := c.presences.ending[name]
	s.ask(message, func(reply *pb.Reply) {
		// While the session moves, the next node may have copied the presence already.
		if c.presences.ending[name] == message && s == c.session.sender {
			c.presences.setEnded(name, time.Now())
		}
		if err := refused(reply.Error); err != nil && !hasCode(err, "not_tracked", "not_owner") {
			c.warn("%s can't leave %s: %v", name.key, name.topic, err)
		}
	})
}

func (p *presences) setEnded(name presenceName, now time.Time) {
	p.ended = append(p.ended, answeredUntrack{name, p.ending[name], now})
	delete(p.ending, name)
	for now.Sub(p.ended[0].at) > untracksKept {
		shift(&p.ended)
	}
}

func (p *presences) repeatUntracks(s *stream) {
	last := map[presenceName]*pb.Request{}
	for _, untrack := range p.ended {
		last[untrack.name] = untrack.message
	}
	for name, message := range last {
		if p.tracked[name] == nil && p.handles[name] == nil && p.ending[name] == nil {
			s.ask(message, nil)
		}
	}
}

func trackRequest(track *pb.TrackRequest, isUpdate bool) *pb.Request {
	if isUpdate {
		return &pb.Request{Kind: &pb.Request_Update{Update: track}}
	}
	return &pb.Request{Kind: &pb.Request_Track{Track: track}}
}

func (c *Client) restorePresences(s *stream) {
	c.presences.repeatUntracks(s)
	for name := range c.presences.ending {
		c.untrack(s, name)
	}
	for name := range c.presences.tracked {
		c.restorePresence(s, name, s.welcome.Resumed)
	}
	c.restoreWatches(s)
}

// restoreWatches does nothing before the last update has its reply. An earlier snapshot would lack
// the presences that the client has to track again.
func (c *Client) restoreWatches(s *stream) {
	if s.updating > 0 {
		return
	}
	for _, w := range c.presences.watches {
		if w.isAccepted {
			s.restore(w.request(), w.endIfRefused)
		}
	}
}

func (c *Client) restorePresence(s *stream, name presenceName, isUpdate bool) {
	track := c.presences.tracked[name]
	repeated := proto.Clone(track).(*pb.TrackRequest)
	repeated.Restores = true
	r := s.restore(trackRequest(repeated, isUpdate), func(reply *pb.Reply) {
		switch code := reply.Error.GetCode(); {
		case code == "" || code == "older_revision" || c.presences.tracked[name] != track:
		case code == "not_tracked" && isUpdate:
			c.restorePresence(s, name, false)
		default:
			if delete(c.presences.tracked, name); code != "not_owner" {
				c.warn("%s is not in %s: %v", name.key, name.topic, refused(reply.Error))
			}
		}
		if isUpdate {
			s.updating--
			c.restoreWatches(s)
		}
	})
	if isUpdate && r.err == nil {
		s.updating++
	}
}

// Who returns the people in a topic, ordered by key.
func (c *Client) Who(ctx context.Context, topic string) ([]Person, error) {
	ctx, leave := c.enter(ctx)
	defer leave()
	all, query := roster{}, &pb.ListRequest{Topic: topic}
	for {
		page := &pb.ListResponse{}
		if err := c.query(ctx, "Presence/List", query, page); err != nil {
			return nil, err
		}
		all.add(page.Entries)
		if query.Page = page.NextPage; query.Page == "" {
			return all.people(), nil
		}
	}
}
