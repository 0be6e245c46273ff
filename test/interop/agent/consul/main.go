// A program for Consul, as Go users write them, with HashiCorp's own client. It registers a service at an
// agent of hearsay, reports its health, watches it, and stores a key. It prints a line for each step, and ends
// with 1 at the first one that fails.
//
//	client http://127.0.0.1:7380
package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/api/watch"
)

// patience is how long a change may take. The machine may be busy.
const patience = 30 * time.Second

func main() {
	address := os.Args[1]
	client, err := api.NewClient(&api.Config{Address: address})
	must("client", err)
	agent := client.Agent()

	self, err := agent.Self()
	must("self", err)
	members, err := agent.Members(false)
	must("members", err)
	fmt.Printf("the agent %s sees %d members\n", self["Config"]["NodeName"], len(members))

	healthy := watchHealthy(address, "db")
	expect(healthy, 0)
	must("register", agent.ServiceRegister(&api.AgentServiceRegistration{
		ID: "db-1", Name: "db", Port: 5432, Tags: []string{"primary"}, Meta: map[string]string{"build": "a1"},
		Check: &api.AgentServiceCheck{CheckID: "db-ttl", TTL: "60s"},
	}))
	must("pass", agent.PassTTL("db-ttl", "it answers"))
	expect(healthy, 1)
	fmt.Println("db is registered, and the watch has it since its check passes")

	entries, meta, err := client.Health().Service("db", "primary", false, nil)
	must("health", err)
	if len(entries) != 1 || entries[0].Service.Port != 5432 || entries[0].Service.Meta["build"] != "a1" {
		must("health", fmt.Errorf("unexpected entries %+v", entries))
	}
	go func() { must("warn", agent.WarnTTL("db-ttl", "it is slow")) }()
	since := &api.QueryOptions{WaitIndex: meta.LastIndex, WaitTime: patience}
	entries, _, err = client.Health().Service("db", "primary", false, since)
	must("blocking query", err)
	if status := entries[0].Checks.AggregatedStatus(); status != api.HealthWarning {
		must("blocking query", fmt.Errorf("it ended although db is %s", status))
	}
	fmt.Println("a blocking query has waited until db had a warning")

	pair := &api.KVPair{Key: "app/limit", Value: []byte("10")}
	_, err = client.KV().Put(pair, nil)
	must("put", err)
	pair, _, err = client.KV().Get("app/limit", nil)
	must("get", err)
	fmt.Printf("the key %s has the value %s\n", pair.Key, pair.Value)
	_, _, err = client.KV().CAS(pair, nil)
	var refusal api.StatusError
	if !errors.As(err, &refusal) {
		must("cas", fmt.Errorf("expected a refusal, got %v", err))
	}
	fmt.Printf("%d %s\n", refusal.Code, refusal.Body)

	must("deregister", agent.ServiceDeregister("db-1"))
	expect(healthy, 0)
	fmt.Println("db is deregistered, and the watch has heard of it")
}

// watchHealthy gives the number of healthy instances, and then each new one.
func watchHealthy(address, service string) <-chan int {
	plan, err := watch.Parse(map[string]any{"type": "service", "service": service, "passingonly": true})
	must("watch", err)
	counts := make(chan int, 100)
	plan.Handler = func(_ uint64, result any) { counts <- len(result.([]*api.ServiceEntry)) }
	go func() { must("watch", plan.Run(address)) }()
	return counts
}

// expect waits until the watch has this number. Others may come before it.
func expect(counts <-chan int, wanted int) {
	late := time.After(patience)
	for {
		select {
		case count := <-counts:
			if count == wanted {
				return
			}
		case <-late:
			must("watch", fmt.Errorf("it never had %d instances", wanted))
		}
	}
}

func must(step string, err error) {
	if err != nil {
		fmt.Printf("%s failed: %v\n", step, err)
		os.Exit(1)
	}
}
