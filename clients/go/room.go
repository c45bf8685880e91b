// Rooms. A snapshot replaces the list of people, and the application receives only the differences.

package waxwing

import (
	"context"
	"time"

	"waxwing.invalid/waxwing/internal/pb"
)

// JoinOptions are the options of Join.
type JoinOptions struct {
	Key, ID string // as in TrackOptions; without a Key, the client only watches
	Meta    []byte
	Since   string // as in SubscribeOptions
}

// Room is a subscription that also receives Joined, Changed and Left.
type Room struct {
	*Subscription
	watch *watch
	own   *Tracked
}

// Join subscribes to a topic, tracks a presence there, and returns when People is complete.
func (c *Client) Join(ctx context.Context, topic string, o JoinOptions) (*Room, error) {
	limited, leave := c.enter(ctx)
	sub, err := c.subscribe(limited, SubscribeOptions{Topics: []string{topic}, Since: o.Since})
	leave()
	if err != nil {
		return nil, err
	}
	room := &Room{Subscription: sub}
	if o.Key != "" || o.ID != "" || o.Meta != nil {
		if room.own, err = c.Track(ctx, topic, TrackOptions{o.Key, o.ID, o.Meta}); err != nil {
			sub.Close()
			return nil, err
		}
	}
	ctx, leave = c.enter(ctx)
	defer leave()
	w := either(c.presences.watches[topic], &watch{topic: topic, rooms: map[*Room]bool{}})
	c.presences.watches[topic], room.watch, w.rooms[room] = w, w, false
	if _, err = c.ask(ctx, w.request(), func(*stream, *pb.Reply) { w.isAccepted = true }); err == nil {
		err = c.wait(ctx, &w.changed, func() bool {
			return w.roster != nil && (room.own == nil || w.roster[o.Key][room.own.name.id] != nil)
		})
	}
	if err != nil {
		if own := room.own; own != nil && len(c.presences.handles[own.name]) > 1 {
			own.forget() // Another handle keeps the presence.
		}
		room.leave(err, 0)
		return nil, err
	}
	sub.fixStart(ctx)
	if _, ok := w.rooms[room]; !ok { // A refusal has ended the room meanwhile.
		return nil, sub.err
	}
	w.rooms[room] = true
	return room, nil
}

// People returns who is present, ordered by key.
func (r *Room) People() []Person {
	r.client.mu.Lock()
	defer r.client.mu.Unlock()
	return r.watch.roster.people()
}

// Update replaces your own metadata.
func (r *Room) Update(ctx context.Context, meta []byte) error {
	if r.own == nil {
		return ErrInvalid.with("you are not listed in this room; join it with a Key")
	}
	return r.own.Update(ctx, meta)
}

// Close leaves the room.
func (r *Room) Close() { r.Leave(0) }

// Leave is Close, but your presence stays listed for linger. The others see no Left if a client
// joins with the same Key and ID until then.
func (r *Room) Leave(linger time.Duration) {
	r.client.mu.Lock()
	defer r.client.mu.Unlock()
	r.closeChannels()
	r.leave(ErrClosed, linger)
}

func (r *Room) leave(err error, linger time.Duration) {
	c, w := r.client, r.watch
	if _, ok := w.rooms[r]; !ok {
		return
	}
	if delete(w.rooms, r); len(w.rooms) == 0 {
		delete(c.presences.watches, w.topic)
		c.release(&pb.Request{Kind: &pb.Request_Unwatch{Unwatch: &pb.WatchRequest{Topic: w.topic}}})
	}
	if r.end(err); r.own != nil {
		r.own.end(linger)
	}
}

type watch struct {
	topic      string
	rooms      map[*Room]bool // false: the room still waits for the list
	isAccepted bool
	roster     roster // nil before the first snapshot
	parts      roster // of an incomplete snapshot
	version    string // of parts
	changed    signal
}

func (w *watch) request() *pb.Request {
	return &pb.Request{Kind: &pb.Request_Watch{Watch: &pb.WatchRequest{Topic: w.topic}}}
}

func (w *watch) endIfRefused(reply *pb.Reply) {
	if reply.Error != nil {
		for room := range w.rooms {
			room.leave(refused(reply.Error), 0)
		}
	}
}

func (w *watch) receive(event *pb.PresenceEvent) {
	var changes roster
	if event.Snapshot {
		changes = w.addSnapshot(event)
	} else if w.roster != nil {
		changes = w.roster.changes(event)
	}
	for _, key := range sortedKeys(changes) {
		change := w.roster.replace(key, changes[key])
		for room, listens := range w.rooms {
			if listens && change != nil {
				room.put(change)
			}
		}
	}
	w.changed.notify()
}

// addSnapshot returns the new presences of all keys when the snapshot is complete.
func (w *watch) addSnapshot(event *pb.PresenceEvent) (all roster) {
	if w.parts == nil || w.version != event.Version {
		w.parts, w.version = roster{}, event.Version
	}
	if w.parts.add(event.Joins); event.More {
		return nil
	}
	if all, w.parts = w.parts, nil; w.roster == nil {
		w.roster = roster{}
	}
	for key := range w.roster {
		if all[key] == nil {
			all[key] = entries{}
		}
	}
	return all
}

type (
	entries map[string]*pb.PresenceEntry // by id
	roster  map[string]entries           // by key
)

func (r roster) add(list []*pb.PresenceEntry) {
	for _, entry := range list {
		if r[entry.Key] == nil {
			r[entry.Key] = entries{}
		}
		r[entry.Key][entry.Id] = entry
	}
}

// changes returns the new presences of the keys in an event.
func (r roster) changes(event *pb.PresenceEvent) roster {
	changes := roster{}
	for _, entry := range append(append(clone(event.Leaves), event.Joins...), event.Updates...) {
		if changes[entry.Key] == nil {
			changes[entry.Key] = entries{}
			for id, known := range r[entry.Key] {
				changes[entry.Key][id] = known
			}
		}
		delete(changes[entry.Key], entry.Id)
	}
	changes.add(event.Joins)
	changes.add(event.Updates)
	return changes
}

// replace sets the presences of a key, and returns the change or nil. A new node is no change.
func (r roster) replace(key string, after entries) Event {
	before := r[key]
	if len(after) == 0 {
		if delete(r, key); before == nil {
			return nil
		}
		return Left{before.person(key)}
	}
	if r[key] = after; before == nil {
		return Joined{after.person(key)}
	}
	for id, entry := range after {
		if len(before) != len(after) || before[id].GetRef() != entry.Ref {
			return Changed{after.person(key)}
		}
	}
	return nil
}

func (r roster) people() (people []Person) {
	for _, key := range sortedKeys(r) {
		people = append(people, r[key].person(key))
	}
	return people
}

func (e entries) person(key string) Person {
	person := Person{Key: key}
	for _, id := range sortedKeys(e) {
		presence := Presence{id, clone(e[id].Meta), e[id].Node, e[id].Since.AsTime()}
		person.Presences = append(person.Presences, presence)
	}
	return person
}
