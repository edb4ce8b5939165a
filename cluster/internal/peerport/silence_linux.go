package peerport

import (
	"context"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// A writer cannot tell a dead peer from a live one that reads nothing for a while because its disk is slow: in both cases it can write
// nothing more. But the kernel of a live peer acknowledges data, and answers probes of its closed window. TCP_USER_TIMEOUT does not tell
// the two apart (tcp(7): data that "may remain untransmitted (due to zero window size)" counts), and keepalive is silent while data wait
// to be sent. So closeSilent looks at what this kernel knows of the connection.

const (
	// tcpRTOMaxMS is TCP_RTO_MAX_MS of linux/tcp.h, since Linux 6.15. Package unix lacks it.
	tcpRTOMaxMS = 44
	// probePause bounds the pause between two probes, which otherwise grows up to two minutes while a peer reads
	// nothing.
	probePause = 2 * time.Second
)

// closeSilent closes a connection, and calls tell, once the other kernel has not answered for limit although it should have. It returns
// when the connection is closed or ctx ends.
func closeSilent(ctx context.Context, conn net.Conn, limit time.Duration, tell func()) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, tcpRTOMaxMS, int(probePause.Milliseconds())) // older kernels notice later
	})
	ticker := time.NewTicker(limit / 5)
	defer ticker.Stop()
	heard := silence{since: time.Now()}
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		var info *unix.TCPInfo
		var unknown error
		err := raw.Control(func(fd uintptr) { info, unknown = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) })
		if err != nil || unknown != nil {
			return
		}
		if heard.lasts(info, time.Now()) >= limit {
			_ = tcp.Close()
			tell()
			return
		}
	}
}

// silence measures for how long a peer's kernel has left data or probes unanswered.
type silence struct {
	looked        time.Time // time of the last look
	since         time.Time // time of the last look at which nothing was unanswered
	retransmitted uint32    // segments retransmitted until since
}

// lasts returns how long the silence has lasted by now.
func (s *silence) lasts(info *unix.TCPInfo, now time.Time) time.Duration {
	answered := time.Duration(info.Last_ack_recv)*time.Millisecond < now.Sub(s.looked)
	s.looked = now
	probed := info.Probes > 0
	repeated := info.Unacked > 0 && info.Total_retrans != s.retransmitted
	if answered || !probed && !repeated {
		s.since, s.retransmitted = now, info.Total_retrans
		return 0
	}
	return now.Sub(s.since)
}
