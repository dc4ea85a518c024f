// This program watches or writes with etcd's Go client while ../restarts.ts kills and stops members.
// For each line on its standard input, it prints one line of JSON with the results since the previous line.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const watchCount, writerCount, patience = 60, 16, time.Minute

var endpoints = strings.Split(os.Args[2], ",")

type report struct {
	Done     int            `json:"done"`
	Failures map[string]int `json:"failures"`
}

func connect() *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, DialTimeout: patience, Logger: zap.NewNop()})
	if err != nil {
		panic(err)
	}
	return client
}

func put(client *clientv3.Client, key, value string) (*clientv3.PutResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return client.Put(ctx, key, value)
}

// Each watch has its own client, as watches of one client share a stream. Like Kubernetes, it requires a leader.
func watches() func() report {
	writer := connect()
	open := func(client *clientv3.Client) clientv3.WatchChan {
		changes := client.Watch(clientv3.WithRequireLeader(context.Background()), "mark", clientv3.WithCreatedNotify())
		<-changes
		return changes
	}
	clients := make([]*clientv3.Client, watchCount)
	channels := make([]clientv3.WatchChan, watchCount)
	for i := range clients {
		clients[i] = connect()
		channels[i] = open(clients[i])
	}
	round := 0
	return func() report {
		round++
		mark := strconv.Itoa(round)
		if _, err := put(writer, "mark", mark); err != nil {
			panic(err)
		}
		found := report{Failures: map[string]int{}}
		for i, changes := range channels {
			if failure := awaitMark(changes, mark); failure == "" {
				found.Done++
			} else {
				found.Failures[failure]++
				channels[i] = open(clients[i])
			}
		}
		return found
	}
}

func awaitMark(changes clientv3.WatchChan, mark string) string {
	select {
	case response, isOpen := <-changes:
		if !isOpen || response.Err() != nil {
			return fmt.Sprint("it ended: ", response.Err())
		}
		if len(response.Events) != 1 || string(response.Events[0].Kv.Value) != mark {
			return "it got other events"
		}
		return ""
	case <-time.After(patience):
		return "it is silent"
	}
}

// A report waits until every member has answered puts, so that the next stop hits writes in flight.
func puts() func() report {
	client := connect()
	var mutex sync.Mutex
	found := report{Failures: map[string]int{}}
	byMember := map[uint64]int{}
	for writer := range writerCount {
		go func() {
			for {
				response, err := put(client, "key"+strconv.Itoa(writer), "value")
				mutex.Lock()
				if err == nil {
					found.Done++
					byMember[response.Header.MemberId]++
				} else {
					found.Failures[err.Error()]++
				}
				mutex.Unlock()
				time.Sleep(time.Duration(writer) * time.Millisecond)
			}
		}()
	}
	return func() report {
		mutex.Lock()
		defer mutex.Unlock()
		for clear(byMember); len(byMember) < len(endpoints); mutex.Lock() {
			mutex.Unlock()
			time.Sleep(50 * time.Millisecond)
		}
		told := found
		found = report{Failures: map[string]int{}}
		return told
	}
}

func main() {
	next := map[string]func() func() report{"watches": watches, "puts": puts}[os.Args[1]]()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if err := json.NewEncoder(os.Stdout).Encode(next()); err != nil {
			panic(err)
		}
	}
}
