// The topics and patterns of the session. A node sends one copy of a message, and the client passes
// it to each subscription that wants the topic.

package waxwing

import "waxwing.invalid/waxwing/internal/pb"

const (
	restoreNamesMax = 1000
	seenTopicsMax   = 32768
)

type topics struct {
	exact, patterns map[string]*interest
	// The last id of each topic and origin, because two streams can receive the same message.
	// A full seen replaces seenBefore.
	seen, seenBefore map[string]*lastIDs
}

type lastID struct{ origin, id string }

// lastIDs has an entry for each start of a node that has published to a topic.
type lastIDs []lastID

func (all *lastIDs) of(b batch) *lastID {
	start := b.messages[0].ID[:incarnationLength]
	for i := len(*all) - 1; i >= 0; i-- {
		if last := &(*all)[i]; last.id[:incarnationLength] == start && last.origin == b.origin {
			return last
		}
	}
	*all = append(*all, lastID{b.origin, start})
	return &(*all)[len(*all)-1]
}

// interest is a topic or a pattern with its subscriptions.
type interest struct {
	name          string
	isPattern     bool
	subscriptions map[*Subscription]bool
	isAccepted    bool // the client restores it after a reconnect
	position      position
}

func newTopics() topics {
	return topics{
		exact: map[string]*interest{}, patterns: map[string]*interest{},
		seen: map[string]*lastIDs{},
	}
}

func (t *topics) table(isPattern bool) map[string]*interest {
	if isPattern {
		return t.patterns
	}
	return t.exact
}

func (t *topics) add(sub *Subscription, names []string, isPattern bool) {
	table := t.table(isPattern)
	for _, name := range names {
		if table[name] == nil {
			table[name] = &interest{name: name, isPattern: isPattern}
			table[name].subscriptions = map[*Subscription]bool{}
		}
		if it := table[name]; !it.subscriptions[sub] {
			it.subscriptions[sub], sub.interests = true, append(sub.interests, it)
		}
	}
}

// remove returns the interests that no other subscription has.
func (t *topics) remove(sub *Subscription) (unused []*interest) {
	for _, it := range sub.interests {
		if delete(it.subscriptions, sub); len(it.subscriptions) == 0 {
			delete(t.table(it.isPattern), it.name)
			it.isAccepted, unused = false, append(unused, it)
		}
	}
	return unused
}

func namesOf(interests []*interest) *pb.SubscribeRequest {
	names := &pb.SubscribeRequest{Since: map[string]string{}}
	for _, it := range interests {
		if it.isPattern {
			names.Patterns = append(names.Patterns, it.name)
		} else {
			names.Topics = append(names.Topics, it.name)
		}
	}
	return names
}

func subscribeTo(names *pb.SubscribeRequest) *pb.Request {
	return &pb.Request{Kind: &pb.Request_Subscribe{Subscribe: names}}
}

func (c *Client) restoreTopics(s *stream) {
	var plain, kept, patterns []*interest
	for _, it := range c.topics.exact {
		if it.position == nil {
			plain = append(plain, it)
		} else {
			kept = append(kept, it)
		}
	}
	for _, it := range c.topics.patterns {
		patterns = append(patterns, it)
	}
	// Missed messages can take a node seconds. Patterns are last, because a node sends no missed
	// messages of a topic that a pattern covers already.
	for _, part := range [][]*interest{plain, kept, patterns} {
		for ; len(part) > restoreNamesMax; part = part[restoreNamesMax:] {
			c.restorePart(s, part[:restoreNamesMax])
		}
		c.restorePart(s, part)
	}
}

func (c *Client) restorePart(s *stream, interests []*interest) {
	var part []*interest
	for _, it := range interests {
		if it.isAccepted {
			part = append(part, it)
		}
	}
	if len(part) == 0 {
		return
	}
	names := namesOf(part)
	for _, it := range part {
		if it.position != nil {
			names.Since[it.name] = it.position.String()
		}
	}
	fail := func(err error) {
		if half := len(part) / 2; half > 0 { // The node may accept fewer names at once.
			c.restorePart(s, part[:half])
			c.restorePart(s, part[half:])
		} else {
			part[0].end(err)
		}
	}
	r := s.restore(subscribeTo(names), func(reply *pb.Reply) {
		if reply.Error != nil {
			fail(refused(reply.Error))
		} else {
			c.restored(s, part, reply.Topics)
		}
	})
	if r.err != nil && r.err != errUnsent {
		fail(r.err)
	}
}

func (c *Client) restored(s *stream, part []*interest, results []*pb.TopicResult) {
	missed := map[string]string{}
	for i, result := range results {
		switch reason := either(result.Reason, "reconnected"); {
		case result.Error != nil:
			part[i].end(refused(result.Error))
		case result.GetRecovered():
		case c.session.uncertain != nil && s == c.session.newest:
			c.session.uncertain[result.Topic] = reason // The old stream still receives the topic.
		default:
			missed[result.Topic] = reason
		}
	}
	s.inOrder(func() {
		c.topics.reportMissed(missed)
		for i, result := range results {
			if !part[i].isPattern {
				c.topics.setPosition(result.Topic, result.Position)
			}
		}
	})
}

func (it *interest) end(err error) {
	for sub := range it.subscriptions {
		sub.end(err)
	}
}

func (t *topics) receive(b batch) {
	topic := b.messages[0].Topic
	seen := t.seen[topic]
	if seen == nil {
		if seen = t.seenBefore[topic]; seen == nil {
			seen = &lastIDs{}
		}
		if len(t.seen) >= seenTopicsMax {
			t.seenBefore, t.seen = t.seen, map[string]*lastIDs{}
		}
		t.seen[topic] = seen
	}
	last, subscriptions := seen.of(b), t.subscriptions(topic, false)
	for _, message := range b.messages {
		if message.ID > last.id {
			last.id = message.ID
			event := Event(message)
			for sub := range subscriptions {
				sub.put(event)
			}
		}
	}
	if it := t.exact[topic]; it != nil {
		it.position.advance(last.id)
	}
}

func (t *topics) hasSeen(topic string) bool {
	return t.seen[topic] != nil || t.seenBefore[topic] != nil
}

// subscriptions returns the receivers of a topic. With orPattern, a pattern also stands for itself.
// The caller must not change the result.
func (t *topics) subscriptions(name string, orPattern bool) map[*Subscription]bool {
	it := t.exact[name]
	if it != nil && len(t.patterns) == 0 {
		return it.subscriptions
	}
	found := map[*Subscription]bool{}
	if it != nil {
		it.addTo(found)
	}
	for glob, it := range t.patterns {
		if orPattern && glob == name || matches(glob, name) {
			it.addTo(found)
		}
	}
	return found
}

func (it *interest) addTo(found map[*Subscription]bool) {
	for sub := range it.subscriptions {
		found[sub] = true
	}
}

func (t *topics) all() map[*Subscription]bool {
	found := map[*Subscription]bool{}
	for _, table := range []map[string]*interest{t.exact, t.patterns} {
		for _, it := range table {
			it.addTo(found)
		}
	}
	return found
}

func (t *topics) notifyAll() {
	for sub := range t.all() {
		sub.news.notify()
	}
}

func (t *topics) setPosition(topic, text string) {
	if it := t.exact[topic]; it != nil && (text != "" || it.position != nil) {
		it.position = it.position.replaced(text)
		for sub := range it.subscriptions {
			sub.put(mark{topic, it.position.String()})
		}
	}
}

func (t *topics) reportMissed(reasons map[string]string) {
	names := map[string][]string{}
	for _, name := range sortedKeys(reasons) {
		names[reasons[name]] = append(names[reasons[name]], name)
	}
	for reason, topics := range names {
		t.report(Gap{Topics: topics, Reason: reason})
	}
}

func (t *topics) report(gap Gap) {
	concerned, names := map[*Subscription]bool{}, map[*Subscription][]string{}
	for _, name := range gap.Topics {
		for sub := range t.subscriptions(name, true) {
			concerned[sub], names[sub] = true, append(names[sub], name)
		}
	}
	if len(gap.Topics) == 0 {
		concerned = t.all()
	}
	for sub := range concerned {
		sub.put(Gap{names[sub], gap.Reason, gap.Missing})
	}
}
