// One stream to a node. Its end leaves the other streams of its connection open.

package waxwing

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"waxwing.invalid/waxwing/internal/pb"
)

const (
	handshakeMax   = 5 * time.Second
	byeMax         = 2 * time.Second
	flushMax       = time.Minute // for the end of a stream; a silent connection fails sooner
	frameBytesMax  = 64 << 20
	windowBytes    = 4 << 20
	batchBytesMax  = 256 << 10 // of requests that share a frame
	sharedBytesMax = 4 << 10   // of publishes that share a request; the lowest limits.frame
	queueBytesMax  = 1 << 20   // above this, callers wait
	heldBytesMax   = 32 << 20  // of events that wait while the client moves
)

const (
	// earlyFrame requests an empty frame, because a proxy may pass the headers of a response only
	// with data.
	earlyFrame = "x-waxwing-early-frame"
	// A proxy may also pass a request only with data, so an empty frame follows this silence.
	flushProxyAfter = 500 * time.Millisecond
)

var sharedBuffers = sync.Pool{New: func() any { return new([sharedBytesMax]byte) }}

type stream struct {
	client       *Client
	address      string
	repeat       int // 0 for the first try of the address
	conn         *connection
	queryConn    *grpc.ClientConn // see session.hasProxy
	rpc          grpc.ClientStream
	cancel       context.CancelFunc
	receive      func(*pb.Event)
	receiveBatch func(batch) // must not keep the slice of messages
	welcome      *pb.Welcome
	goAway       *pb.GoAway
	frameMax     int
	liveness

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

	isReached    bool // a node has started its response, which it does before the hello
	followsProxy bool
	mustLeave    bool // the node or a proxy has sent a GoAway, or the stream has ended
	hasBye       bool
	isEnded      bool
	failure      error // nil after the end: the node has sent all that it had
}

type request struct {
	id        uint64 // 0: the node replies only with an error
	frame     []byte
	wasSent   bool
	isPublish bool
	isFence   bool
	isShared  bool            // later publishes can join the frame
	oneWay    int             // the last message without a reply, up to this request
	onReply   func(*pb.Reply) // runs before all later events
	reply     *pb.Reply
	err       error
	done      signal
}

// dial starts a try, which ends with isReached or isEnded.
func (c *Client) dial(address string, repeat int) *stream {
	c.rereadFiles()
	life, cancel := context.WithCancel(metadata.AppendToOutgoingContext(c.withKey(c.life), earlyFrame, "1"))
	s := &stream{client: c, address: address, repeat: repeat, cancel: cancel, frameMax: frameBytesMax}
	s.pending, s.receive, s.receiveBatch = map[uint64]*request{}, func(*pb.Event) {}, func(batch) {}
	limit := c.options.Timeout
	if limit < tryMin {
		limit = tryMin
	} else if repeat > 0 && limit > repeatMax {
		limit = repeatMax
	}
	if err := c.acquireConn(s, limit+time.Second); err != nil {
		s.finish(err)
		return s
	}
	timer := time.AfterFunc(limit, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !s.isReached {
			s.finish(s.conn.socket.lateStep())
		}
	})
	c.spawn(func() {
		s.finish(s.read(life))
		timer.Stop()
		if c.releaseConn(s); s.queryConn != nil {
			c.unlocked(func() { s.queryConn.Close() })
		}
	})
	return s
}

// followProxy begins a move after a GOAWAY of HTTP/2.
func (s *stream) followProxy() {
	if s.followsProxy && !s.mustLeave {
		s.mustLeave, s.client.session.hasProxy = true, true
		s.client.changed.notify()
	}
}

// openPlain opens a session that ends with its stream. A draining node refuses it if old is open.
func (s *stream) openPlain(ctx context.Context, old *stream) error {
	return s.hello(ctx, &pb.Hello{Linger: durationpb.New(0), Overlap: old.isOpen()})
}

// hello waits for the welcome, and ends the stream if none arrives.
func (s *stream) hello(ctx context.Context, hello *pb.Hello) error {
	hello.Client, hello.Name, hello.CanMove = clientName, s.client.options.Name, true
	r := s.ask(&pb.Request{Kind: &pb.Request_Hello{Hello: hello}}, func(reply *pb.Reply) {
		if reply.Error != nil {
			s.finish(refused(reply.Error))
		}
	})
	defer delete(s.pending, r.id)
	ctx, cancel := context.WithTimeout(ctx, handshakeMax)
	defer cancel()
	err := s.client.wait(ctx, &s.client.changed, func() bool { return s.welcome != nil || s.isEnded })
	if err != nil {
		s.finish(ErrNoNode.with("no welcome: %w", err))
	}
	if s.welcome != nil {
		return nil
	}
	if s.failure == nil {
		return errUnsent
	}
	return s.failure
}

func (s *stream) isOpen() bool { return s != nil && !s.isEnded && !s.hasBye }

func (s *stream) hasSpace() bool { return s.isOpen() && s.queued <= queueBytesMax }

func (s *stream) hasRoomToHold() bool { return s.heldBytes <= 2*heldBytesMax }

func (r *request) isSettled() bool { return r.reply != nil || r.err != nil }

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

// tellPlain is like tell. It appends to the last queued publishes if their buffer has room.
func (s *stream) tellPlain(p *plainPublish) error {
	size, last := p.frameSize(), &request{}
	if len(s.queue) > 0 {
		last = s.queue[len(s.queue)-1]
	}
	if last.isShared && len(last.frame)+size <= sharedBytesMax {
		last.frame, last.oneWay, s.queued = p.appendTo(last.frame), s.oneWay+1, s.queued+size
	} else {
		r := &request{oneWay: s.oneWay + 1, isShared: true}
		if last.isShared && 2*size <= sharedBytesMax { // A burst will fill the buffer.
			size = sharedBytesMax
		}
		if size == sharedBytesMax {
			r.frame = p.appendTo(sharedBuffers.Get().(*[sharedBytesMax]byte)[:0])
		} else {
			r.frame = p.appendTo(make([]byte, 0, size))
		}
		if err := s.enqueue(r); err != nil {
			return err
		}
	}
	s.oneWay++
	s.confirmSoon()
	return nil
}

// fence queues a request that changes nothing. Its reply follows all earlier ones.
func (s *stream) fence() *request {
	s.fenced = s.oneWay
	r := s.ask(newPing(), nil)
	r.isFence = true
	return r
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
	err := s.client.wait(ctx, &r.done, r.isSettled)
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
	if s.cancel(); failure != nil && failure != ErrClosed {
		s.conn.isRetired = true
	}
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
		if s.noticeThaw(); s.hasThawed {
			if s.pingFirst(life) != nil {
				return
			}
			continue
		}
		// Encoded frames can be joined, because they are lists.
		joined := make([]byte, 0, least(s.queued, batchBytesMax))
		for len(s.queue) > 0 {
			size := len(joined) + len(s.queue[0].frame)
			if len(joined) > 0 && (size > batchBytesMax || size > s.frameMax) {
				break
			}
			r := shift(&s.queue)
			if joined = append(joined, r.frame...); r.isShared && cap(r.frame) == sharedBytesMax {
				sharedBuffers.Put((*[sharedBytesMax]byte)(r.frame[:sharedBytesMax]))
			}
			r.frame, r.wasSent = nil, true
			if r.oneWay > s.sent {
				s.sent = r.oneWay
			}
		}
		if s.queued > queueBytesMax {
			c.changed.notify()
		}
		s.queued -= len(joined)
		if s.sendFrame(joined, s.hasBye && len(s.queue) == 0) != nil {
			return
		}
	}
}

func (s *stream) sendFrame(encoded []byte, isLast bool) (err error) {
	s.client.unlocked(func() {
		if err = s.rpc.SendMsg(&encoded); err == nil && isLast {
			err = s.rpc.CloseSend()
		}
	})
	return err
}

// read opens the stream, and returns why it has ended.
func (s *stream) read(life context.Context) (err error) {
	c, kind := s.client, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	var rpc grpc.ClientStream
	s.conn.socket.calls.Add(1)
	c.unlocked(func() {
		rpc, err = s.conn.NewStream(life, kind, "/waxwing.v1.Session/Open", grpc.ForceCodec(rawCodec{}))
	})
	if err != nil {
		return statusError(err, nil)
	}
	hasSent := make(chan struct{})
	flush := time.AfterFunc(flushProxyAfter, func() {
		_ = rpc.SendMsg(new([]byte)) // RecvMsg returns the error.
		close(hasSent)
	})
	var headers metadata.MD
	c.unlocked(func() {
		headers, _ = rpc.Header() // RecvMsg returns the error.
		if !flush.Stop() {
			<-hasSent // A stream allows one sender at a time.
		}
	})
	for _, text := range headers.Get("waxwing-frame-max") {
		if size, err := strconv.Atoi(text); err == nil {
			s.frameMax = size
		}
	}
	s.rpc, s.isReached = rpc, len(headers) > 0
	c.changed.notify()
	c.spawn(func() { s.write(life) })
	var frames decoder
	for err == nil {
		var frame []byte
		var events []incoming
		c.unlocked(func() {
			frames.release()
			if err = rpc.RecvMsg(&frame); err == nil {
				events, err = frames.decode(frame)
			}
		})
		if err == io.EOF || s.isEnded {
			return nil
		} else if err != nil {
			return statusError(err, rpc.Trailer())
		}
		s.silentChecks, s.hasAnswer = 0, true
		for _, next := range events {
			if next.event != nil {
				s.onEvent(next.event)
			} else if s.isHolding {
				held := batch{next.origin, clone(next.messages)}
				s.inOrder(func() { s.receiveBatch(held) })
			} else {
				s.receiveBatch(next.batch)
			}
		}
		if s.isHolding {
			s.heldBytes += len(frame)
			c.changed.notify()
			err = c.wait(life, &c.changed, s.hasRoomToHold)
		}
	}
	return err
}

func (s *stream) onEvent(event *pb.Event) {
	c := s.client
	switch kind := event.Kind.(type) {
	case *pb.Event_Welcome:
		s.welcome, c.endpoints = kind.Welcome, kind.Welcome.Endpoints
		s.conn.noteNode(s.welcome.Node)
		s.conn.socket.watch(&s.traffic)
		s.keepAlive()
		// A proxy that allows one call for each connection would cause endless moves.
		s.followsProxy = !s.conn.socket.hasGoAway.Load()
		c.changed.notify()
	case *pb.Event_GoAway:
		s.mustLeave, s.goAway, s.conn.isRetired = true, kind.GoAway, true
		// A drain lists all other nodes, and a rebalance only its target.
		if s.goAway.Reason != rebalance && len(s.goAway.Endpoints) > 0 {
			c.endpoints = s.goAway.Endpoints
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
