package main

import (
	"fmt"
	"reflect"
	"time"

	"github.com/hashicorp/memberlist"
)

// acquaint makes an idle cluster in which all know all, as at the start of `hearsay loadtest`. Each member
// syncs twice with the first one: to be listed, and to get the whole list. The gossip about a thousand joins
// would overload a few cores until live members are declared dead, so it is discarded.
func acquaint(members []*member) error {
	retransmitMult := queueOf(members[0]).RetransmitMult
	for _, each := range members {
		queueOf(each).RetransmitMult = 0
	}
	seeds := []string{members[0].list.LocalNode().Address()}
	for round := 0; round < 2; round++ {
		for _, each := range members[1:] {
			if _, err := each.list.Join(seeds); err != nil {
				return err
			}
			queueOf(each).Reset()
		}
		// The seed answers a join before it merges it.
		for end := time.Now().Add(10 * time.Second); members[0].list.NumMembers() < len(members) && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
	}
	for _, each := range members {
		queueOf(each).Reset()
		queueOf(each).RetransmitMult = retransmitMult
		if count := each.list.NumMembers(); count != len(members) {
			return fmt.Errorf("%s knows %d of %d members", each.name, count, len(members))
		}
	}
	return nil
}

// queueOf returns the broadcast queue, which memberlist does not export.
func queueOf(m *member) *memberlist.TransmitLimitedQueue {
	return (*memberlist.TransmitLimitedQueue)(reflect.ValueOf(m.list).Elem().FieldByName("broadcasts").UnsafePointer())
}
