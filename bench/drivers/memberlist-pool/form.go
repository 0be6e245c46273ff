package main

import (
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// form starts members with memberlist's defaults in several sequences, each as soon as the one before it has joined. It
// prints one line of JSON when all know all, or at the limit (bench/services/forming.ts).
func form(nodes, sequences int, profile string, limit time.Duration, all *verdicts) {
	members := make([]*member, nodes)
	var started, startsMs atomic.Int64
	from, cpuBefore := time.Now(), usage()
	join := func(i int) {
		made, err := start(i, profile, true, all)
		if err != nil {
			fmt.Fprintf(os.Stderr, "member %d: %v\n", i, err)
			os.Exit(1)
		}
		members[i] = made
		for i > 0 {
			if _, err := made.list.Join([]string{members[0].list.LocalNode().Address()}); err == nil {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		started.Add(1)
	}
	formed := make(chan struct{})
	go func() {
		join(0)
		var starting sync.WaitGroup
		for first := 1; first <= sequences; first++ {
			starting.Add(1)
			go func(first int) {
				defer starting.Done()
				for i := first; i < nodes; i += sequences {
					join(i)
				}
			}(first)
		}
		starting.Wait()
		startsMs.Store(max(1, time.Since(from).Milliseconds()))
		for _, each := range members {
			for each.list.NumMembers() < nodes {
				time.Sleep(100 * time.Millisecond)
			}
		}
		close(formed)
	}()
	isFormed := false
	select {
	case <-formed:
		isFormed = true
	case <-time.After(limit):
	}
	tookMs := time.Since(from).Milliseconds()
	startsMs.CompareAndSwap(0, tookMs)
	all.mutex.Lock()
	defer all.mutex.Unlock()
	out, _ := json.Marshal(map[string]any{
		"isFormed": isFormed, "started": started.Load(), "startsMs": startsMs.Load(), "tookMs": tookMs,
		"cpuMs": 1000 * (usage() - cpuBefore), "deaths": all.wrong,
	})
	fmt.Println(string(out))
}
