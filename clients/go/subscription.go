// The events that the application has not read yet. A full queue drops events until it is empty.
// The reader then receives the dropped messages from history, or a gap.

package waxwing

import (
	"context"

	"waxwing.invalid/waxwing/internal/pb"
)

const (
	unreadEventsMax = 10000
	unreadBytesMax  = 64 << 20
	historyPage     = 1000
)

// SubscribeOptions are the options of SubscribeWith.
type SubscribeOptions struct {
	Topics, Patterns []string
	// Since is where Topics with history begin: a position, a time in RFC 3339, an age like "5m",
	// or a number of messages.
	Since string
}

// Subscription receives the messages of topics and patterns.
type Subscription struct {
	client    *Client
	interests []*interest
	news      signal
	err       error // why no events follow
	isClosed  bool  // by the application
	channels  map[chan Received]context.CancelFunc

	queue      []Event
	bytes      int
	isDropping bool
	dropped    map[string]bool // topics whose history has the dropped messages
	lost       uint64          // other dropped messages
	isUnclear  bool            // the queue has dropped a gap or a change of presence

	behind    map[string]string   // topics whose history comes next, and where it begins
	page      []Event             // precedes the queue
	isBusy    bool                // a reader fetches a page, or offers its first event
	fetched   map[string]position // The session can deliver these messages again.
	positions map[string]position
}

// Subscribe returns when the cluster has the subscription, so all later messages arrive.
func (c *Client) Subscribe(ctx context.Context, topics ...string) (*Subscription, error) {
	return c.SubscribeWith(ctx, SubscribeOptions{Topics: topics})
}

// SubscribeWith is Subscribe with patterns or history.
func (c *Client) SubscribeWith(ctx context.Context, o SubscribeOptions) (*Subscription, error) {
	ctx, leave := c.enter(ctx)
	defer leave()
	sub, err := c.subscribe(ctx, o)
	if err == nil {
		sub.fixStart(ctx)
	}
	return sub, err
}

// fixStart reads the first pages for a Since that is no position, because a number or an age means
// other messages later. Next repeats a read that fails, and returns its error.
func (sub *Subscription) fixStart(ctx context.Context) {
	for _, topic := range sortedKeys(sub.behind) {
		if sub.positions[topic] != nil || len(sub.page) >= unreadEventsMax || sub.fetch(ctx, topic) != nil {
			return
		}
	}
}

func (c *Client) subscribe(ctx context.Context, o SubscribeOptions) (*Subscription, error) {
	if len(o.Topics) == 0 && (len(o.Patterns) == 0 || o.Since != "") {
		return nil, ErrInvalid.with("no topic; set Topics, or set Patterns without Since")
	}
	sub := &Subscription{
		client: c, dropped: map[string]bool{}, behind: map[string]string{},
		fetched: map[string]position{}, positions: map[string]position{},
		channels: map[chan Received]context.CancelFunc{},
	}
	if o.Since != "" {
		for _, topic := range o.Topics {
			sub.behind[topic] = o.Since
			sub.pass(mark{topic, o.Since})
		}
	}
	c.topics.add(sub, o.Topics, false)
	for _, it := range sub.interests {
		if it.position != nil { // Messages of a shared topic can precede the reply.
			sub.put(mark{it.name, it.position.String()})
		}
	}
	c.topics.add(sub, o.Patterns, true)
	reply, err := c.ask(ctx, subscribeTo(namesOf(sub.interests)), sub.accept)
	if err == nil {
		err = refusedTopic(reply)
	}
	if err != nil {
		sub.end(err)
		return nil, err
	}
	return sub, nil
}

func (sub *Subscription) accept(s *stream, reply *pb.Reply) {
	for i, result := range reply.Topics {
		if result.Error != nil {
			continue
		}
		it, begin, isNew := sub.interests[i], result.Position, !sub.interests[i].isAccepted
		it.isAccepted = true
		// The node sends neither a position nor the value if the session has the topic. After an
		// earlier subscription, the client can drop the value as a duplicate.
		if result.Latest && sub.behind[it.name] == "" && (begin == "" || sub.client.topics.hasSeen(it.name)) {
			sub.behind[it.name] = "latest"
			delete(sub.positions, it.name)
		}
		s.inOrder(func() {
			if isNew {
				it.position = it.position.replaced(begin)
			}
			if it.position != nil {
				sub.put(mark{it.name, it.position.String()})
			}
		})
	}
}

// Next waits for the next event. If ctx ends first, no event is lost, and you can call it again.
// After Close, it returns the unread events and then ErrClosed.
func (sub *Subscription) Next(ctx context.Context) (Event, error) {
	sub.client.mu.Lock()
	defer sub.client.mu.Unlock()
	event, err := sub.peek(ctx)
	if err == nil {
		sub.pass(shift(&sub.page))
	}
	return event, err
}

// peek waits until the page begins with an event for the application, and returns that event.
func (sub *Subscription) peek(ctx context.Context) (Event, error) {
	c := sub.client
	hasNews := func() bool { return !sub.isBusy && (sub.hasUnread() || sub.err != nil) }
	for ctx.Err() == nil {
		if err := c.waitWith(ctx, &sub.news, nil, hasNews); err != nil {
			return nil, err
		}
		switch {
		case len(sub.page) > 0:
			if _, isMark := sub.page[0].(mark); !isMark {
				return sub.page[0], nil
			}
			sub.pass(shift(&sub.page))
		case len(sub.behind) > 0:
			var topic string
			for topic = range sub.behind {
				break
			}
			if err := sub.fetch(ctx, topic); err != nil {
				return nil, err
			}
		case len(sub.queue) > 0:
			event := shift(&sub.queue)
			message, isMessage := event.(Message)
			sub.bytes -= len(message.Data)
			if !(isMessage && sub.fetched[message.Topic].covers(message.ID)) {
				sub.page = append(sub.page, event)
			}
		case sub.isDropping:
			sub.endDropping()
		default:
			return nil, sub.err
		}
	}
	return nil, ctx.Err()
}

// Position returns where Next is in a topic with history. Pass it as Since after a restart.
func (sub *Subscription) Position(topic string) string {
	sub.client.mu.Lock()
	defer sub.client.mu.Unlock()
	return sub.positions[topic].String()
}

// Close unsubscribes.
func (sub *Subscription) Close() {
	sub.client.mu.Lock()
	defer sub.client.mu.Unlock()
	sub.closeChannels()
	sub.end(ErrClosed)
}

func (sub *Subscription) end(err error) {
	if sub.err != nil {
		return
	}
	sub.err = err
	sub.news.notify()
	if unused := sub.client.topics.remove(sub); len(unused) > 0 {
		sub.client.release(&pb.Request{Kind: &pb.Request_Unsubscribe{Unsubscribe: namesOf(unused)}})
	}
}

func (sub *Subscription) hasUnread() bool {
	return len(sub.page)+len(sub.behind)+len(sub.queue) > 0 || sub.isDropping
}

// pass moves the position past an event.
func (sub *Subscription) pass(event Event) {
	switch event := event.(type) {
	case mark:
		sub.positions[event.topic] = sub.positions[event.topic].replaced(event.position)
	case Message:
		sub.positions[event.Topic].advance(event.ID)
	}
}

func (sub *Subscription) put(event Event) {
	message, isMessage := event.(Message)
	_, isMark := event.(mark)
	bytes := sub.bytes + len(message.Data)
	switch {
	case isMark && !sub.hasUnread():
		sub.pass(event)
	case !sub.isDropping && len(sub.queue) < unreadEventsMax && bytes <= unreadBytesMax:
		sub.queue, sub.bytes = append(sub.queue, event), bytes
	case isMark: // A later one replaces it.
	case !isMessage:
		sub.isDropping, sub.isUnclear = true, true
	case sub.positions[message.Topic] != nil, sub.fetched[message.Topic] != nil, sub.behind[message.Topic] != "":
		sub.isDropping, sub.dropped[message.Topic] = true, true
	default:
		sub.isDropping, sub.lost = true, sub.lost+1
	}
	sub.news.notify()
}

func (sub *Subscription) endDropping() {
	for topic := range sub.dropped {
		if at := sub.positions[topic]; at != nil {
			sub.behind[topic] = at.String()
		} else {
			sub.isUnclear = true
		}
	}
	if sub.isUnclear {
		sub.page = append(sub.page, Gap{Reason: "slow_subscriber"})
	} else if sub.lost > 0 {
		sub.page = append(sub.page, Gap{Reason: "slow_subscriber", Missing: sub.lost})
	}
	sub.isDropping, sub.dropped, sub.lost, sub.isUnclear = false, map[string]bool{}, 0, false
}

// queuedBefore returns the unread messages that a page of history with this beginning would skip.
func (sub *Subscription) queuedBefore(topic string, begin position) (messages []Event) {
	for _, event := range sub.queue {
		m, ok := event.(Message)
		if ok && m.Topic == topic && begin.covers(m.ID) && !sub.positions[topic].covers(m.ID) {
			messages = append(messages, m)
		}
	}
	return messages
}

// fetch reads a page of the history of one topic.
func (sub *Subscription) fetch(ctx context.Context, topic string) error {
	if sub.err != nil {
		return sub.err
	}
	query := &pb.HistoryRequest{Topic: topic, Since: sub.behind[topic], Limit: historyPage}
	page := &pb.HistoryResponse{}
	sub.isBusy = true
	err := sub.client.query(ctx, "PubSub/History", query, page)
	sub.isBusy = false
	sub.news.notify()
	if hasCode(err, "no_history") {
		page.Reason = "no_history"
	} else if err != nil {
		return err
	}
	if !page.Recovered {
		sub.page = append(sub.page, Gap{Topics: []string{topic}, Reason: page.Reason})
	}
	begin, messages := position{}.replaced(page.Position), []Event{}
	for _, batch := range page.Batches {
		for _, raw := range batch.Messages {
			begin.rewind(raw.Id)
			messages = append(messages, toMessage(topic, raw))
		}
	}
	earlier := sub.queuedBefore(topic, begin)
	for _, event := range earlier {
		begin.rewind(event.(Message).ID)
	}
	if len(earlier) > 0 && sub.dropped[topic] {
		earlier = append(earlier, Gap{Topics: []string{topic}, Reason: "slow_subscriber"})
	}
	if start := (mark{topic, begin.String()}); len(sub.page) == 0 {
		sub.pass(start)
	} else {
		sub.page = append(sub.page, start)
	}
	sub.page = append(append(append(sub.page, earlier...), messages...), mark{topic, page.Position})
	if page.More {
		sub.behind[topic] = page.Position
		return nil
	}
	delete(sub.behind, topic)
	sub.fetched[topic] = sub.fetched[topic].replaced(page.Position)
	var kept []Event // The topic's queued marks are older than this page.
	for _, event := range sub.queue {
		if old, ok := event.(mark); !ok || old.topic != topic {
			kept = append(kept, event)
		}
	}
	sub.queue = kept
	return nil
}
