// Publishes. The client sends a message twice only if it has a key.

package waxwing

import (
	"context"
	"errors"
	"time"

	"waxwing.invalid/waxwing/internal/pb"
)

// onceMax is how long nodes remember the key of a publish.
const onceMax = 5 * time.Minute

// Confirm says what a publish waits for.
type Confirm int

const (
	ConfirmNode    Confirm = iota // the client's node has the message
	ConfirmCluster                // all interested nodes have the message, or 1 s has passed
	ConfirmNone                   // the message is in the client's queue
)

var confirms = map[Confirm]pb.Confirm{
	ConfirmCluster: pb.Confirm_CONFIRM_CLUSTER,
	ConfirmNode:    pb.Confirm_CONFIRM_NODE,
	ConfirmNone:    pb.Confirm_CONFIRM_NONE,
}

// PublishOptions are the options of PublishWith.
type PublishOptions struct {
	Event       string
	Headers     map[string]string
	Confirm     Confirm
	ExcludeSelf bool // skips this client's subscriptions, but not its groups
	// Once is a key with which subscribers receive one message, however often it is published
	// within 5 minutes. The client then repeats the publish until a node confirms it.
	Once string
}

// Published is the confirmation of a message.
type Published struct {
	ID            string
	Subscriptions uint64
	Unknown       uint32 // interested nodes without an answer in time
	Copies        uint32 // nodes that keep the message in their history
	Stored        bool   // the message is on a disk or in the database
	Repeated      bool   // the node knew the key Once
}

// Publish sends a message, and waits until the client's node has it.
func (c *Client) Publish(ctx context.Context, topic string, data []byte) (Published, error) {
	return c.PublishWith(ctx, topic, data, PublishOptions{})
}

// PublishWith is Publish with options. After ErrOutcomeUnknown, the message may be published.
func (c *Client) PublishWith(
	ctx context.Context, topic string, data []byte, options PublishOptions,
) (Published, error) {
	headers := c.traced(ctx, options.Headers)
	isOneWay := options.Confirm == ConfirmNone && options.Once == "" && ctx.Err() == nil
	plain := plainPublish{topic, options.Event, data, options.ExcludeSelf}
	if isOneWay && len(headers) == 0 && plain.isValid() {
		if isReady, err := c.tellIfReady(func(s *stream) error { return s.tellPlain(&plain) }); isReady {
			return Published{}, err
		}
	}
	confirm, ok := confirms[options.Confirm]
	if !ok {
		return Published{}, ErrInvalid.with("Confirm is %d; use one of its constants", options.Confirm)
	}
	publish := &pb.PublishRequest{
		Topic: topic, Payload: data, Event: options.Event, Headers: headers,
		Confirm: confirm, ExcludeSelf: options.ExcludeSelf, Once: options.Once,
	}
	message := &pb.Request{Kind: &pb.Request_Publish{Publish: publish}}
	if isOneWay {
		if isReady, err := c.tellIfReady(func(s *stream) error { return s.tell(message) }); isReady {
			return Published{}, err
		}
	}
	ctx, leave := c.enter(ctx)
	defer leave()
	if options.Once != "" {
		publish.Confirm = either(confirm, pb.Confirm_CONFIRM_NODE)
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, onceMax)
		defer cancel()
	}
	for isUnknown := false; ; c.pause() {
		reply, err := c.send(ctx, &c.session.sender, message, publish.Confirm != pb.Confirm_CONFIRM_NONE)
		if err == nil {
			p := either(reply.GetPublish(), &pb.PublishResponse{})
			return Published{p.Id, p.Subscriptions, p.Unknown, p.Copies, p.Stored, p.Repeated}, nil
		}
		if options.Once == "" || !isTemporary(err) || ctx.Err() != nil {
			if isUnknown {
				err = ErrOutcomeUnknown.with("the message may or may not have been published: %w", err)
			}
			return Published{}, err
		}
		isUnknown = isUnknown || errors.Is(err, ErrOutcomeUnknown)
	}
}

// tellIfReady queues a message if that needs no waiting, and so no timer.
func (c *Client) tellIfReady(tell func(*stream) error) (isReady bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed || !c.session.sender.hasSpace() {
		return false, nil
	}
	return true, tell(c.session.sender)
}

// send gives a request to at most one node.
func (c *Client) send(
	ctx context.Context, current **stream, message *pb.Request, needsReply bool,
) (*pb.Reply, error) {
	for ; ; c.pause() {
		s, err := c.ready(ctx, current)
		if err != nil {
			return nil, err
		}
		if !needsReply {
			return nil, s.tell(message)
		}
		if reply, err := s.await(ctx, s.ask(message, nil)); err != errUnsent {
			return reply, err
		}
	}
}

// traced adds the header traceparent. It calls the application, so it runs without the lock.
func (c *Client) traced(ctx context.Context, headers map[string]string) map[string]string {
	if c.options.Traceparent == nil {
		return headers
	}
	all := map[string]string{}
	if parent := c.options.Traceparent(ctx); parent != "" {
		all["traceparent"] = parent
	}
	for name, value := range headers {
		all[name] = value
	}
	return all
}
