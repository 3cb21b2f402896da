package netty

import "github.com/flink-go/flink-go/api/stream"

// Compile-time checks of the interfaces that the sink and the source implement.
var (
	_ stream.RichParallelSinkFunction[int] = (*NettySink[int])(nil)
	_ stream.Reader[int]                   = (*NettySource[int])(nil)
)

// Compile-time checks that the sink has a server with handlers, and the source has clients with handlers.
var (
	_ = func(s *NettySink[int]) (*NettyServer, []*NettyServerHandler) { return s.server, s.server.handlers }
	_ = func(c *NettyClient, s *NettySource[int], h *NettyClientHandler) bool {
		return c.in == s.in && h.in == s.in
	}
)
