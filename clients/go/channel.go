// A subscription as a channel. An event stays unread until the application has received it.

package waxwing

import "context"

// Received is an event with its position, or the error that has ended the channel.
type Received struct {
	Event Event
	// Position is the Since that continues after this event. It belongs to the message's topic, or
	// else to the subscription's only topic. It is empty without history.
	Position string
	Err      error
}

// Events returns the results of Next as a channel, for select. Call it once, before your loop.
// The channel closes after an Err, when ctx ends, and when you close the subscription or the
// client. Events that you have not received remain for Next.
func (sub *Subscription) Events(ctx context.Context) <-chan Received {
	events := make(chan Received)
	sub.client.spawn(func() {
		defer close(events)
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		sub.channels[events] = cancel
		defer delete(sub.channels, events)
		for !sub.isClosed && sub.offer(ctx, events) {
		}
	})
	return events
}

// offer sends the next event or error, and returns whether more can follow.
func (sub *Subscription) offer(ctx context.Context, events chan<- Received) (isTaken bool) {
	event, err := sub.peek(ctx)
	if ctx.Err() != nil || err == ErrClosed {
		return false
	}
	send := func(next Received) {
		sub.client.unlocked(func() {
			select {
			case events <- next:
				isTaken = true
			case <-ctx.Done():
			case <-sub.client.life.Done():
			}
		})
	}
	if err != nil {
		send(Received{Err: err})
		return false
	}
	sub.isBusy = true
	if send(Received{Event: event, Position: sub.positionAfter(event)}); isTaken {
		sub.pass(shift(&sub.page))
	}
	sub.isBusy = false
	sub.news.notify()
	return isTaken
}

func (sub *Subscription) positionAfter(event Event) string {
	if message, ok := event.(Message); ok {
		after := position{}.replaced(sub.positions[message.Topic].String())
		after.advance(message.ID)
		return after.String()
	}
	if len(sub.interests) > 1 {
		return ""
	}
	return sub.positions[sub.interests[0].name].String()
}

func (sub *Subscription) closeChannels() {
	sub.isClosed = true
	for _, cancel := range sub.channels {
		cancel()
	}
}
