package waxwing

import (
	"bytes"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"waxwing.invalid/waxwing/internal/pb"
)

func TestGeneratedCodeDecodesPlainPublishes(t *testing.T) {
	c, expected, decoded := &cluster{T: t}, &pb.ClientFrame{}, &pb.ClientFrame{}
	var frame []byte
	for _, p := range []plainPublish{
		{},
		{"é", "event", make([]byte, 110), true},
		{strings.Repeat("t", 200), "", make([]byte, 70000), false},
	} {
		before := len(frame)
		frame = p.appendTo(frame)
		c.equal(len(frame)-before, p.frameSize())
		publish := &pb.PublishRequest{Topic: p.topic, Event: p.event, Payload: p.data, ExcludeSelf: p.excludeSelf}
		expected.Requests = append(expected.Requests, &pb.Request{Kind: &pb.Request_Publish{Publish: publish}})
	}
	c.ok(proto.Unmarshal(frame, decoded))
	c.equal(proto.Equal(decoded, expected), true)
}

func TestDecoderAgreesWithGeneratedCode(t *testing.T) {
	c := &cluster{T: t}
	id := strings.Repeat("0", idLength)
	sent := []*pb.Message{{Id: id}, {
		Id: id, Seq: 1 << 40, Time: &timestamppb.Timestamp{Seconds: -5, Nanos: 7}, Event: "é",
		Headers: map[string]string{"a": "", "": "b"}, Payload: bytes.Repeat([]byte{7}, 300),
	}}
	sent[0].ProtoReflect().SetUnknown([]byte{15<<3 | 5, 1, 2, 3, 4})
	reply := &pb.Event{Kind: &pb.Event_Reply{Reply: &pb.Reply{Id: 3}}}
	frame, err := proto.Marshal(&pb.ServerFrame{Events: []*pb.Event{
		{Kind: &pb.Event_Batch{Batch: &pb.Batch{Topic: "t", Origin: "a", Messages: sent}}}, reply,
	}})
	c.ok(err)
	events, err := new(decoder).decode(frame)
	c.ok(err)
	_, err = new(decoder).decode(frame[:len(frame)-1])
	c.equal(err != nil, true)
	copy(frame, make([]byte, len(frame)))
	c.equal(events[0].batch, batch{"a", []Message{toMessage("t", sent[0]), toMessage("t", sent[1])}})
	c.equal(len(events) == 2 && proto.Equal(events[1].event, reply), true)
}
