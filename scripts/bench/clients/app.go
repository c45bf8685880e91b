// An application in Go. measurements/clients.py describes its arguments and its output.
package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"waxwing.invalid/waxwing"
)

const topicCount = 1000

var (
	payload = bytes.Repeat([]byte("x"), 128)
	counted atomic.Int64
)

type client struct {
	publish   func(topic string, waits bool)
	subscribe func(topic string)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func count(data []byte) {
	if len(data) != len(payload) {
		panic("a message has changed")
	}
	if counted.Add(1)%topicCount == 0 {
		fmt.Println()
	}
}

func connectWaxwing(address string) client {
	ctx := context.Background()
	c := must(waxwing.Connect(ctx, waxwing.Options{Nodes: []string{address}}))
	publish := func(topic string, waits bool) {
		options := waxwing.PublishOptions{Confirm: waxwing.ConfirmNone}
		if waits {
			options.Confirm = waxwing.ConfirmNode
		}
		must(c.PublishWith(ctx, topic, payload, options))
	}
	subscribe := func(topic string) {
		subscription := must(c.Subscribe(ctx, topic))
		go func() {
			for {
				count(must(subscription.Next(ctx)).(waxwing.Message).Data)
			}
		}()
	}
	return client{publish, subscribe}
}

func connectNats(address string) client {
	c := must(nats.Connect(address))
	publish := func(topic string, waits bool) {
		if check(c.Publish(topic, payload)); waits {
			check(c.Flush())
		}
	}
	subscribe := func(topic string) {
		must(c.Subscribe(topic, func(message *nats.Msg) { count(message.Data) }))
	}
	return client{publish, subscribe}
}

func main() {
	system, port, mode := os.Args[1], os.Args[2], os.Args[3]
	connect := map[string]func(string) client{"waxwing": connectWaxwing, "nats": connectNats}[system]
	c, topics := connect("127.0.0.1:"+port), make([]string, topicCount)
	for number := range topics {
		if topics[number] = fmt.Sprint("user:", number); strings.HasPrefix(mode, "receive") {
			c.subscribe(topics[number])
		}
	}
	c.publish("start", true)
	fmt.Println()
	for senders := map[string]int{"publish": 1, "publish-64": 64, "pipeline": 1}[mode]; senders > 0; senders-- {
		go func() {
			for number := 1; ; number++ {
				c.publish(topics[number%topicCount], mode != "pipeline" || number%topicCount == 0)
				count(payload)
			}
		}()
	}
	time.Sleep(time.Hour)
}
