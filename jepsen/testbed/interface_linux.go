package testbed

import (
	"errors"
	"fmt"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

// queueLength is how many packets an interface holds for the harness. A killed node closes thousands of connections at once.
const queueLength = 30000

// interfaceUp switches on a network interface of this thread's namespace. If address is not nil, it also sets the address, a network mask of 24
// bits, and the size of the largest packet.
func interfaceUp(name string, address *netip.Addr, mtu uint32) error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("failed to open a socket for interface %s: %w", name, err)
	}
	defer unix.Close(socket)
	request, err := unix.NewIfreq(name)
	if err != nil {
		return err
	}
	set := func(what string, call uint) error {
		return os.NewSyscallError(what+" of interface "+name, unix.IoctlIfreq(socket, call, request))
	}
	if address != nil {
		request.SetUint32(mtu)
		err = errors.Join(set("packet size", unix.SIOCSIFMTU),
			request.SetInet4Addr(address.AsSlice()), set("address", unix.SIOCSIFADDR),
			request.SetInet4Addr([]byte{255, 255, 255, 0}), set("network mask", unix.SIOCSIFNETMASK))
		request.SetUint32(queueLength)
		_ = set("queue length", unix.SIOCSIFTXQLEN) // needs root on the host
	}
	request.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	return errors.Join(err, set("state", unix.SIOCSIFFLAGS))
}

// openTunnel creates an interface in this thread's namespace. The returned file reads and writes its packets.
func openTunnel(name string, address netip.Addr, mtu uint32) (*os.File, error) {
	descriptor, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("failed to open /dev/net/tun: %w", err)
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(descriptor, unix.TUNSETIFF, request)
	}
	if err == nil {
		err = interfaceUp(name, &address, mtu)
	}
	if err != nil {
		unix.Close(descriptor)
		return nil, fmt.Errorf("failed to create interface %s: %w", name, err)
	}
	return os.NewFile(uintptr(descriptor), "/dev/net/tun"), nil
}
