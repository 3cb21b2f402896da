// Package netty is Job Pipeline: one job publishes a stream with [Sink], and others subscribe with [Source], over TCP
// and without a broker. It contains no Netty. docs/pipelines.md is the manual.
//
// Each subtask of the publisher's NettySink runs a NettyServer, with a NettyServerHandler per connection. The
// subscriber's NettySource has a NettyClient and a NettyClientHandler for each sink subtask. A RegisterServerHandler
// resolves topic names, by default in the cluster's registry.
//
// docs/design/pipelines.md describes the exactly-once protocol. The subscriber's decisions are in
// internal/control/subscription.
package netty
