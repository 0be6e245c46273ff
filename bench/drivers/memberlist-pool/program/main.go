// A user's program on hashicorp/memberlist. It takes the commands of bench/program/member.ts.
// With a name as its argument it has a key, like bench/program/idle-member.ts.
package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

type listener struct{ joins, updates, messages atomic.Int64 }

func (l *listener) NotifyJoin(*memberlist.Node)     { l.joins.Add(1) }
func (l *listener) NotifyLeave(*memberlist.Node)    {}
func (l *listener) NotifyUpdate(*memberlist.Node)   { l.updates.Add(1) }
func (l *listener) NotifyMsg([]byte)                { l.messages.Add(1) }
func (l *listener) NodeMeta(int) []byte             { return nil }
func (l *listener) GetBroadcasts(int, int) [][]byte { return nil }
func (l *listener) LocalState(bool) []byte          { return nil }
func (l *listener) MergeRemoteState([]byte, bool)   {}

func main() {
	heard := &listener{}
	config := memberlist.DefaultLANConfig()
	config.Name, config.BindAddr, config.BindPort = "contender", "127.0.0.1", 0
	config.Events, config.Delegate, config.LogOutput = heard, heard, io.Discard
	if len(os.Args) > 1 {
		config.Name, config.SecretKey = os.Args[1], bytes.Repeat([]byte{7}, 32)
	}
	list, err := memberlist.Create(config)
	if err != nil {
		panic(err)
	}
	fmt.Println(list.LocalNode().Port)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var command, seed string
		var count int
		fmt.Sscan(lines.Text(), &command, &seed, &count)
		switch command {
		case "join":
			began := time.Now()
			if _, err := list.Join([]string{seed}); err != nil {
				panic(err)
			}
			if members := list.Members(); len(members) != count+1 || heard.joins.Load() != int64(count+1) {
				panic(fmt.Sprint("members: ", len(members)))
			}
			fmt.Println(float64(time.Since(began).Microseconds()) / 1000)
		case "meet":
			if _, err := list.Join([]string{seed}); err != nil {
				panic(err)
			}
			fallthrough
		case "members":
			fmt.Println(list.NumMembers())
		case "updates":
			fmt.Println(heard.updates.Load())
		case "messages":
			fmt.Println(heard.messages.Load())
		}
	}
}
