// Encodes plain publishes and decodes messages by hand. The generated code needs a structure for
// each level of a frame, and most of a client's CPU time for that.

package waxwing

import (
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"waxwing.invalid/waxwing/internal/pb"
)

// plainPublish is a publish without headers, a key or a reply.
type plainPublish struct {
	topic, event string
	data         []byte
	excludeSelf  bool
}

func (p *plainPublish) isValid() bool { return utf8.ValidString(p.topic) && utf8.ValidString(p.event) }

func fieldSize(length int) int { return 1 + protowire.SizeBytes(length) }

func (p *plainPublish) size() int {
	size := fieldSize(len(p.topic)) + fieldSize(len(p.data))
	if p.event != "" {
		size += fieldSize(len(p.event))
	}
	if p.excludeSelf {
		size += 2
	}
	return size
}

func (p *plainPublish) frameSize() int { return fieldSize(fieldSize(p.size())) }

func appendHead(frame []byte, field byte, length int) []byte {
	return protowire.AppendVarint(append(frame, field<<3|byte(protowire.BytesType)), uint64(length))
}

// appendTo adds the publish to an encoded ClientFrame. The numbers are those of frames.proto.
func (p *plainPublish) appendTo(frame []byte) []byte {
	size := p.size()
	frame = appendHead(appendHead(frame, 1, fieldSize(size)), 5, size)
	frame = append(appendHead(frame, 1, len(p.topic)), p.topic...)
	frame = append(appendHead(frame, 2, len(p.data)), p.data...)
	if p.event != "" {
		frame = append(appendHead(frame, 4, len(p.event)), p.event...)
	}
	if p.excludeSelf {
		frame = append(frame, 7<<3|byte(protowire.VarintType), 1)
	}
	return frame
}

// rawCodec passes encoded frames to gRPC and back.
type rawCodec struct{}

func (rawCodec) Name() string                      { return "proto" }
func (rawCodec) Marshal(frame any) ([]byte, error) { return *frame.(*[]byte), nil }

func (rawCodec) Unmarshal(data []byte, frame any) error {
	*frame.(*[]byte) = data
	return nil
}

// batch has consecutive messages of one topic from one publisher.
type batch struct {
	origin   string
	messages []Message // not empty
}

// incoming is a batch, or another event.
type incoming struct {
	batch
	event *pb.Event
}

// decoder reuses its slices for each frame. The messages share no memory with the frame.
type decoder struct {
	events   []incoming
	messages []Message
	origin   string
	err      error
}

// fields reads the fields of an encoded message.
type fields struct {
	rest    []byte
	number  protowire.Number
	bytes   []byte
	integer uint64
}

func (d *decoder) next(f *fields) bool {
	if len(f.rest) == 0 || d.err != nil {
		return false
	}
	number, kind, length := protowire.ConsumeTag(f.rest)
	if f.number, f.bytes, f.integer = number, nil, 0; length >= 0 {
		switch f.rest = f.rest[length:]; kind {
		case protowire.BytesType:
			f.bytes, length = protowire.ConsumeBytes(f.rest)
		case protowire.VarintType:
			f.integer, length = protowire.ConsumeVarint(f.rest)
		default:
			length = protowire.ConsumeFieldValue(number, kind, f.rest)
		}
	}
	if length < 0 {
		d.err = protowire.ParseError(length)
		return false
	}
	f.rest = f.rest[length:]
	return true
}

// decode returns the events of a ServerFrame. They are valid until release.
func (d *decoder) decode(frame []byte) ([]incoming, error) {
	for f := (fields{rest: frame}); d.next(&f); {
		if f.number != 1 {
			continue
		}
		if kind := (fields{rest: f.bytes}); d.next(&kind) && kind.number == 3 {
			d.addBatch(kind.bytes)
		} else if d.err == nil {
			event := &pb.Event{}
			d.events, d.err = append(d.events, incoming{event: event}), proto.Unmarshal(f.bytes, event)
		}
	}
	return d.events, d.err
}

func (d *decoder) release() {
	for i := range d.events {
		d.events[i] = incoming{}
	}
	for i := range d.messages {
		d.messages[i] = Message{}
	}
	d.events, d.messages = d.events[:0], d.messages[:0]
}

func (d *decoder) addBatch(encoded []byte) {
	var topic, origin []byte
	first := len(d.messages)
	for f := (fields{rest: encoded}); d.next(&f); {
		switch f.number {
		case 1:
			topic = f.bytes
		case 2:
			origin = f.bytes
		case 3:
			d.messages = append(d.messages, d.message(f.bytes))
		}
	}
	if d.origin != string(origin) {
		d.origin = string(origin)
	}
	messages, name := d.messages[first:], string(topic)
	for i := range messages {
		messages[i].Topic = name
	}
	if len(messages) > 0 {
		d.events = append(d.events, incoming{batch: batch{d.origin, messages}})
	}
}

func (d *decoder) message(encoded []byte) (m Message) {
	var seconds, nanos int64
	for f := (fields{rest: encoded}); d.next(&f); {
		switch f.number {
		case 1:
			m.ID = string(f.bytes)
		case 3:
			first, second := d.pair(f.bytes)
			seconds, nanos = int64(first.integer), int64(second.integer)
		case 4:
			m.Event = string(f.bytes)
		case 5:
			if m.Headers == nil {
				m.Headers = map[string]string{}
			}
			name, value := d.pair(f.bytes)
			m.Headers[string(name.bytes)] = string(value.bytes)
		case 6:
			m.Data = clone(f.bytes)
		}
	}
	m.Time = time.Unix(seconds, nanos).UTC()
	return m
}

// pair returns the fields 1 and 2.
func (d *decoder) pair(encoded []byte) (first, second fields) {
	for f := (fields{rest: encoded}); d.next(&f); {
		if f.number == 1 {
			first = f
		} else if f.number == 2 {
			second = f
		}
	}
	return first, second
}
