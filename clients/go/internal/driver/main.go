// The driver of the Go client; see scripts/checks/client_contract/driver.py.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"waxwing.invalid/waxwing"
)

var (
	ctx      = context.Background()
	client   *waxwing.Client
	open     sync.Map // by handle or topic: a presence, subscription or room, or a member's drain
	confirms = map[string]waxwing.Confirm{
		"none": waxwing.ConfirmNone, "node": waxwing.ConfirmNode, "cluster": waxwing.ConfirmCluster,
	}
)

func number(text string) int {
	value, _ := strconv.Atoi(text)
	return value
}

// within returns a context with the command's time limit, if the command has one.
func within(limit string, unit time.Duration) (context.Context, func()) {
	if limit == "" {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, time.Duration(number(limit))*unit)
}

func pause(milliseconds string) { time.Sleep(time.Duration(number(milliseconds)) * time.Millisecond) }

func seconds(text string) time.Duration { return time.Duration(number(text)) * time.Second }

func code(err error) string {
	if failure := new(waxwing.Error); errors.As(err, &failure) {
		return failure.Code
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "timeout"
	}
	return err.Error()
}

// report prints events, and closes the result after the last one.
func report(topic string, next func(context.Context) (waxwing.Event, error)) chan bool {
	ended := make(chan bool)
	go func() {
		defer close(ended)
		for event, err := next(ctx); err == nil; event, err = next(ctx) {
			switch event := event.(type) {
			case waxwing.Message:
				fmt.Println("message", topic, strings.TrimRight(string(event.Data), "."))
			case waxwing.Gap:
				fmt.Println("gap", topic)
			case waxwing.Joined:
				fmt.Println("joined", topic, event.Key)
			case waxwing.Left:
				fmt.Println("left", topic, event.Key)
			}
		}
	}()
	return ended
}

func publish(topic, text, size, confirm, key string) (string, error) {
	if missing := number(size) - len(text); missing > 0 {
		text += strings.Repeat(".", missing)
	}
	options := waxwing.PublishOptions{Confirm: confirms[confirm], Once: key}
	published, err := client.PublishWith(ctx, topic, []byte(text), options)
	return map[bool]string{true: "repeated"}[published.Repeated], err
}

func run(verb string, a []string) (value string, err error) {
	known, _ := open.Load(a[0])
	switch verb {
	case "subscribe":
		sub, err := client.SubscribeWith(ctx, waxwing.SubscribeOptions{Topics: a[:1], Since: a[1]})
		if err == nil {
			report(a[0], sub.Next)
		}
		return "", err
	case "open":
		sub, err := client.SubscribeWith(ctx, waxwing.SubscribeOptions{Topics: a[1:2], Since: a[2]})
		open.Store(a[0], sub)
		return "", err
	case "read":
		report(a[0], func(ctx context.Context) (waxwing.Event, error) {
			event, err := known.(*waxwing.Subscription).Next(ctx)
			if message, ok := event.(waxwing.Message); ok && a[1] != "" {
				text := strings.TrimRight(string(message.Data), ".")
				if _, err := client.Publish(ctx, a[1], []byte(text)); err != nil {
					fmt.Println("failed", a[1], text, code(err))
				}
			}
			return event, err
		})
	case "position":
		return known.(*waxwing.Subscription).Position(a[1]), nil
	case "drop":
		known.(*waxwing.Subscription).Close()
	case "publish":
		return publish(a[0], a[1], a[2], a[3], a[4])
	case "burst":
		for i := 0; i < number(a[1]) && err == nil; i++ {
			_, err = publish(a[0], strconv.Itoa(i), a[2], "none", "")
		}
	case "flush":
		err = client.Flush(ctx)
	case "stream":
		for i := number(a[1]); i < number(a[1])+number(a[2]); i++ {
			if _, err := publish(a[0], strconv.Itoa(i), "0", "none", ""); err != nil {
				fmt.Println("failed", a[0], i, code(err))
			}
			// time.Sleep can take a millisecond.
			for start := time.Now(); time.Since(start) < 30*time.Microsecond; {
				runtime.Gosched()
			}
		}
	case "arrive":
		room, err := client.Join(ctx, a[0], waxwing.JoinOptions{Key: "ann"})
		open.Store(a[0], room)
		return "", err
	case "depart":
		known.(*waxwing.Room).Close()
	case "who":
		limited, cancel := within(a[1], time.Millisecond)
		defer cancel()
		_, err = client.Who(limited, a[0])
	case "track":
		tracked, err := client.Track(ctx, a[1], waxwing.TrackOptions{Key: a[2], ID: a[3]})
		open.Store(a[0], tracked)
		return "", err
	case "update":
		err = known.(*waxwing.Tracked).Update(ctx, []byte(a[1]))
	case "end":
		known.(*waxwing.Tracked).End(seconds(a[1]))
	case "watch":
		room, err := client.Join(ctx, a[0], waxwing.JoinOptions{})
		if err == nil {
			for _, person := range room.People() {
				fmt.Println("joined", a[0], person.Key)
			}
			report(a[0], room.Next)
		}
		return "", err
	case "join":
		member, err := client.JoinGroup(ctx, a[0], waxwing.GroupOptions{Topics: a[1:2]})
		if err == nil {
			last := "0"
			ended := report(a[1], func(ctx context.Context) (waxwing.Event, error) {
				pause(last)
				last = a[2]
				return member.Next(ctx)
			})
			open.Store(a[1], func() { member.Drain(); <-ended })
		}
		return "", err
	case "leave":
		known.(func())()
	case "serve":
		echo := func(_ context.Context, m waxwing.Message) ([]byte, error) {
			fmt.Println("request", a[0], string(m.Data))
			if strings.HasPrefix(string(m.Data), "wait:") {
				pause(string(m.Data[5:]))
			}
			return m.Data, nil
		}
		_, err = client.ServeWith(ctx, waxwing.ServeOptions{Topics: a[:1], Concurrency: number(a[1])}, echo)
	case "request":
		limited, cancel := within(a[2], time.Second)
		defer cancel()
		reply, err := client.Request(limited, a[0], []byte(a[1]))
		return string(reply), err
	case "close":
		err = client.Close()
	default:
		err = errors.New("unknown command")
	}
	return "", err
}

func main() {
	var err error
	client, err = waxwing.Connect(ctx, waxwing.Options{
		Nodes: os.Args[1:2], Linger: 30 * time.Second, Timeout: seconds(os.Args[2]),
		Logf:          log.New(os.Stdout, "warning ", 0).Printf,
		OnUnconfirmed: func(count int) { fmt.Println("unconfirmed", count) },
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("ready leases +flush +load +who +tls +files +readers")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := append(strings.Fields(lines.Text()), "", "")
		go func() {
			if value, err := run(words[1], words[2:]); err != nil {
				fmt.Println(words[0], "error", code(err))
			} else {
				fmt.Println(words[0], "ok", value)
			}
		}()
	}
}
