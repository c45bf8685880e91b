// One stream to a node. Each has its own connection, so a load balancer can choose another node.

package waxwing

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"waxwing.invalid/waxwing/internal/pb"
)

const (
	connectMax     = 2 * time.Second
	handshakeMax   = 5 * time.Second
	keepAlivePause = 5 * time.Second
	byeMax         = 2 * time.Second
	flushMax       = time.Minute // for the end of a stream; a silent connection fails sooner
	frameBytesMax  = 64 << 20
	windowBytes    = 4 << 20
	batchBytesMax  = 256 << 10 // of requests that share a frame
	queueBytesMax  = 1 << 20   // above this, callers wait
	heldBytesMax   = 32 << 20  // of events that wait while the client moves
)

type stream struct {
	client   *Client
	address  string
	conn     *grpc.ClientConn
	rpc      grpc.ClientStream
	cancel   context.CancelFunc
	receive  func(*pb.Event)
	welcome  *pb.Welcome
	frameMax int

	lastID   uint64
	pending  map[uint64]*request
	queue    []*request
	queued   int // bytes
	writable signal

	// Messages without a reply have numbers, which continue on the next stream.
	oneWay       int // the last one that is queued
	sent         int // the last one that has left the queue
	fenced       int // the last one before a fence
	confirmed    int // the last one that the node certainly has
	hasTimer     bool
	isSession    bool // the messages without a reply are publishes
	isSuperseded bool // the node discards requests, because the session has a newer stream

	restoring int // unanswered requests that restore the session
	updating  int // those of them that update a presence; watches wait for these

	isHolding bool // events wait until deliver
	held      []func()
	heldBytes int

	mustLeave bool // the node drains, or the stream has ended
	hasBye    bool
	isEnded   bool
	failure   error // nil after the end: the node has sent all that it had
}

type request struct {
	id        uint64 // 0: the node replies only with an error
	frame     []byte
	wasSent   bool
	isPublish bool
	isFence   bool
	oneWay    int             // the last message without a reply, up to this request
	onReply   func(*pb.Reply) // runs before all later events
	reply     *pb.Reply
	err       error
	done      signal
}

func (c *Client) dial(ctx context.Context, address string) (*stream, error) {
	c.rereadFiles()
	security := grpc.WithInsecure()
	if c.options.TLS != nil {
		security = grpc.WithTransportCredentials(credentials.NewTLS(c.options.TLS))
	}
	conn, err := grpc.Dial("passthrough:///"+address, security,
		grpc.WithNoProxy(), grpc.WithDisableRetry(),
		// Without fixed windows, gRPC estimates the bandwidth with a ping for nearly each frame.
		grpc.WithInitialWindowSize(windowBytes), grpc.WithInitialConnWindowSize(windowBytes),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(frameBytesMax)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{
			Time: 10 * time.Second, Timeout: 5 * time.Second,
		}))
	if err != nil {
		return nil, err
	}
	life, cancel := context.WithCancel(c.withKey(c.life))
	s := &stream{client: c, address: address, conn: conn, cancel: cancel, frameMax: frameBytesMax}
	s.pending, s.receive = map[uint64]*request{}, func(*pb.Event) {}
	c.spawn(func() {
		s.finish(s.read(life))
		c.unlocked(func() { conn.Close() })
	})
	return s, s.establish(ctx, connectMax, func() bool { return s.rpc != nil })
}

// openPlain opens a stream whose session ends with it. A draining node refuses it if old is open.
func (c *Client) openPlain(ctx context.Context, address string, old *stream) (*stream, error) {
	s, err := c.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return s, s.hello(ctx, &pb.Hello{Linger: durationpb.New(0), Overlap: old.isOpen()})
}

func (s *stream) hello(ctx context.Context, hello *pb.Hello) error {
	hello.Client = clientName
	r := s.ask(&pb.Request{Kind: &pb.Request_Hello{Hello: hello}}, func(reply *pb.Reply) {
		if reply.Error != nil {
			s.finish(refused(reply.Error))
		}
	})
	defer delete(s.pending, r.id)
	return s.establish(ctx, handshakeMax, func() bool { return s.welcome != nil })
}

// establish waits for a step of the handshake, and ends the stream if the step fails.
func (s *stream) establish(ctx context.Context, limit time.Duration, isDone func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := s.client.wait(ctx, &s.client.changed, func() bool { return isDone() || s.isEnded })
	if err != nil {
		s.finish(ErrNoNode.with("no answer: %w", err))
	}
	if isDone() {
		return nil
	}
	if s.failure == nil {
		return errUnsent
	}
	return s.failure
}

func (s *stream) isOpen() bool { return s != nil && !s.isEnded && !s.hasBye }

func (s *stream) hasSpace() bool { return s.isOpen() && s.queued <= queueBytesMax }

func (s *stream) isIdle() bool { return len(s.pending) == 0 }

// isSending reports whether messages may be on their way to the node.
func (s *stream) isSending() bool {
	for _, r := range s.pending {
		if r.isPublish {
			return true
		}
	}
	return s.oneWay > s.confirmed
}

// ask queues a request that needs a reply.
func (s *stream) ask(message *pb.Request, onReply func(*pb.Reply)) *request {
	s.lastID++
	r := &request{id: s.lastID, oneWay: s.oneWay, isPublish: message.GetPublish() != nil, onReply: onReply}
	if r.err = s.encode(r, message); r.err == nil {
		s.pending[r.id] = r
	}
	return r
}

// restore is ask for a request that a move waits for.
func (s *stream) restore(message *pb.Request, onReply func(*pb.Reply)) *request {
	r := s.ask(message, func(reply *pb.Reply) {
		s.restoring--
		onReply(reply)
	})
	if r.err == nil {
		s.restoring++
	}
	return r
}

// tell queues a request that needs no reply.
func (s *stream) tell(message *pb.Request) error {
	if message.GetPublish() == nil && message.GetRespond() == nil {
		return s.encode(&request{}, message)
	}
	err := s.encode(&request{oneWay: s.oneWay + 1}, message)
	if err == nil {
		s.oneWay++
		s.confirmSoon()
	}
	return err
}

// fence queues a request that changes nothing. Its reply follows all earlier ones.
func (s *stream) fence() *request {
	s.fenced = s.oneWay
	nothing := &pb.WatchRequest{Topic: "_waxwing_ping"}
	r := s.ask(&pb.Request{Kind: &pb.Request_Unwatch{Unwatch: nothing}}, nil)
	r.isFence = true
	return r
}

// keepAlive sends empty frames. The node ends a silent connection, and its ping may wait behind
// messages.
func (s *stream) keepAlive() {
	time.AfterFunc(keepAlivePause, func() {
		s.client.mu.Lock()
		defer s.client.mu.Unlock()
		if s.isOpen() {
			s.enqueue(&request{})
			s.keepAlive()
		}
	})
}

func marshal(message proto.Message) ([]byte, error) {
	encoded, err := proto.Marshal(message)
	if err != nil {
		return nil, ErrInvalid.with("%w; names and headers must be UTF-8", err)
	}
	return encoded, nil
}

func (s *stream) encode(r *request, message *pb.Request) (err error) {
	message.Id = r.id
	if r.frame, err = marshal(&pb.ClientFrame{Requests: []*pb.Request{message}}); err != nil {
		return err
	}
	if !s.isOpen() {
		return errUnsent
	}
	if err := s.enqueue(r); err != nil {
		return err
	}
	return nil
}

func (s *stream) enqueue(r *request) *Error {
	if len(r.frame) > s.frameMax { // The node would end the stream.
		const text = "a request of %d bytes is larger than limits.frame, %d; send less at once"
		return &Error{Code: "frame_too_large", Message: fmt.Sprintf(text, len(r.frame), s.frameMax)}
	}
	s.queue, s.queued = append(s.queue, r), s.queued+len(r.frame)
	s.writable.notify()
	return nil
}

// withdraw removes a request from the queue, and returns false if the request has left it.
func (s *stream) withdraw(r *request) bool {
	for i, queued := range s.queue {
		if queued == r {
			s.queue, s.queued = append(s.queue[:i], s.queue[i+1:]...), s.queued-len(r.frame)
			s.client.changed.notify()
			return true
		}
	}
	return false
}

// await waits for the reply. If ctx ends first, it withdraws an unsent request other than a fence.
func (s *stream) await(ctx context.Context, r *request) (*pb.Reply, error) {
	err := s.client.wait(ctx, &r.done, func() bool { return r.reply != nil || r.err != nil })
	if err != nil && !r.isFence && s.withdraw(r) {
		s.settle(r, nil, ErrNoNode.with("no node has taken the request: %w", err))
	} else if err != nil {
		s.settle(r, nil, ErrOutcomeUnknown.with("no answer, so the outcome is unknown: %w", err))
	}
	return r.reply, r.err
}

func (s *stream) settle(r *request, reply *pb.Reply, err error) {
	r.reply, r.err = reply, err
	r.done.notify()
	if delete(s.pending, r.id); s.isIdle() && s.mustLeave {
		s.client.changed.notify()
	}
}

// handOver moves unsent requests to the next stream, or lets their callers do so.
func (s *stream) handOver(next *stream) {
	next.oneWay, next.sent, next.fenced, next.confirmed = s.oneWay, s.sent, s.sent, s.sent
	for _, r := range s.queue {
		if s.pending[r.id] != nil {
			s.settle(r, nil, errUnsent)
		} else if r.id == 0 {
			if err := next.enqueue(r); err != nil {
				next.reportRefusal(err)
			}
		}
	}
	s.queue, s.queued, s.oneWay = nil, 0, s.sent
	next.confirm()
}

func (s *stream) inOrder(action func()) {
	if s.isHolding {
		s.held = append(s.held, action)
	} else {
		action()
	}
}

func (s *stream) deliver() {
	for _, action := range s.held {
		action()
	}
	s.isHolding, s.held, s.heldBytes = false, nil, 0
	s.client.changed.notify()
}

// leave ends the stream, and returns whether the node has sent all that it had. It takes longer
// than the limit only while messages are on their way to the node.
func (s *stream) leave(keepSession bool, limit time.Duration) bool {
	if s.isSending() && limit < flushMax {
		limit = flushMax
	}
	if s.tell(&pb.Request{Kind: &pb.Request_Bye{Bye: &pb.Bye{KeepSession: keepSession}}}) == nil {
		s.hasBye = true
	}
	s.client.waitFor(limit, func() bool { return s.isEnded })
	s.finish(ErrClosed)
	return s.hasBye && s.failure == nil
}

func (s *stream) finish(failure error) {
	if s.isEnded {
		return
	}
	s.isEnded, s.mustLeave, s.failure = true, true, failure
	s.cancel()
	if s.hasBye && len(s.queue) == 0 && failure == nil {
		s.setConfirmed(s.sent)
	}
	s.reportUnconfirmed()
	if s == s.client.session.newest {
		s.client.reportConnection(Disconnected, s)
	}
	for _, r := range s.pending {
		if r.wasSent {
			s.settle(r, nil, ErrOutcomeUnknown.with("the connection broke, so the outcome is unknown"))
		} else {
			s.settle(r, nil, errUnsent)
		}
	}
	s.client.changed.notify()
}

// write sends the queue. The reader learns why that fails.
func (s *stream) write(life context.Context) {
	c := s.client
	for c.wait(life, &s.writable, func() bool { return len(s.queue) > 0 }) == nil && !s.isEnded {
		// Encoded frames can be joined, because they are lists.
		joined := make([]byte, 0, least(s.queued, batchBytesMax))
		for len(s.queue) > 0 {
			size := len(joined) + len(s.queue[0].frame)
			if len(joined) > 0 && (size > batchBytesMax || size > s.frameMax) {
				break
			}
			r := shift(&s.queue)
			joined, r.frame, r.wasSent = append(joined, r.frame...), nil, true
			if r.oneWay > s.sent {
				s.sent = r.oneWay
			}
		}
		if s.queued > queueBytesMax {
			c.changed.notify()
		}
		s.queued -= len(joined)
		frame, isLast := &pb.ClientFrame{}, s.hasBye && len(s.queue) == 0
		frame.ProtoReflect().SetUnknown(joined)
		var err error
		c.unlocked(func() {
			if err = s.rpc.SendMsg(frame); err == nil && isLast {
				err = s.rpc.CloseSend()
			}
		})
		if err != nil {
			return
		}
	}
}

// read opens the stream, and returns why it has ended.
func (s *stream) read(life context.Context) (err error) {
	c, kind := s.client, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	var rpc grpc.ClientStream
	c.unlocked(func() { rpc, err = s.conn.NewStream(life, kind, "/waxwing.v1.Session/Open") })
	if err != nil {
		return statusError(err, nil)
	}
	s.rpc = rpc
	c.changed.notify()
	c.spawn(func() { s.write(life) })
	for err == nil {
		frame := &pb.ServerFrame{}
		c.unlocked(func() { err = rpc.RecvMsg(frame) })
		if err == io.EOF || s.isEnded {
			return nil
		} else if err != nil {
			return statusError(err, rpc.Trailer())
		}
		for _, event := range frame.Events {
			s.onEvent(event)
		}
		if s.isHolding {
			s.heldBytes += proto.Size(frame)
			c.changed.notify()
			err = c.wait(life, &c.changed, func() bool { return s.heldBytes <= 2*heldBytesMax })
		}
	}
	return err
}

func (s *stream) onEvent(event *pb.Event) {
	c := s.client
	switch kind := event.Kind.(type) {
	case *pb.Event_Welcome:
		s.welcome, c.endpoints = kind.Welcome, kind.Welcome.Endpoints
		s.keepAlive()
		headers, _ := s.rpc.Header() // They have arrived before this event.
		for _, text := range headers.Get("waxwing-frame-max") {
			if size, err := strconv.Atoi(text); err == nil {
				s.frameMax = size
			}
		}
		c.changed.notify()
	case *pb.Event_GoAway:
		if s.mustLeave = true; len(kind.GoAway.Endpoints) > 0 {
			c.endpoints = kind.GoAway.Endpoints
		}
		c.changed.notify()
	case *pb.Event_Endpoints:
		c.endpoints = kind.Endpoints.Addresses
	case *pb.Event_Reply:
		s.onReply(kind.Reply)
	case *pb.Event_Presence:
		// The snapshots of a newer stream would undo later changes from this one.
		if s.isHolding || s == c.session.newest {
			s.inOrder(func() { s.receive(event) })
		}
	default:
		s.inOrder(func() { s.receive(event) })
	}
}

func (s *stream) onReply(reply *pb.Reply) {
	switch r := s.pending[reply.Id]; {
	case reply.Id == 0 && reply.Error.GetCode() == "superseded":
		s.isSuperseded = true
	case reply.Id == 0 && reply.Error != nil:
		s.reportRefusal(refused(reply.Error).(*Error))
	case r == nil: // The caller has stopped waiting.
	case reply.Error.GetCode() == "superseded":
		s.settle(r, nil, errUnsent)
	default:
		s.setConfirmed(r.oneWay)
		if s.settle(r, reply, refused(reply.Error)); r.onReply != nil {
			r.onReply(reply)
		}
	}
}
