package main

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/proxy"
)

const (
	// crowdCommand is the first argument with which the fleet suite runs this program as a crowd.
	crowdCommand = "run-crowd"
	// sigRush makes the Sentinel clients of a crowd start.
	sigRush = syscall.SIGUSR1
	// rushTime is how long they ask.
	rushTime = 4 * time.Second
)

// crowdMember has the settings of a local proxy's profile.
type crowdMember struct {
	profile.Profile
	tls                            *tls.Config
	sentinelPassword, dataPassword string
}

// runCrowd takes the arguments KIND COUNT PROFILE --port PORT. Once the crowd is ready, a proxy listens on PORT.
func runCrowd(ctx context.Context, args []string) error {
	count, err1 := strconv.Atoi(args[1])
	port, err2 := strconv.Atoi(args[4])
	m, err := loadCrowdMember(args[2])
	if err = errors.Join(err, err1, err2); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	rush := make(chan os.Signal, 1)
	signal.Notify(rush, sigRush)
	if crowdKind(args[0]) == embeddedProxies {
		for i := 1; i < count && ctx.Err() == nil; i++ {
			o, ready := m.proxyOptions(i), make(chan struct{})
			o.Bind, o.Port, o.Ready = []string{crowdIP(i).String()}, port, func() { close(ready) }
			go func() { fail(proxy.New(o).Run(ctx)) }()
			select {
			case <-ready:
				time.Sleep(crowdStartInterval)
			case <-ctx.Done():
			}
		}
		time.Sleep(time.Second)
	} else {
		go func() { <-rush; m.rush(ctx, count) }()
	}
	o := m.proxyOptions(0)
	o.Bind, o.Port = []string{child.Host}, port
	return errors.Join(proxy.New(o).Run(ctx), context.Cause(ctx))
}

// crowdStartInterval keeps the handshakes of starting proxies from saturating the CPUs.
const crowdStartInterval = 10 * time.Millisecond

func loadCrowdMember(path string) (m crowdMember, err error) {
	if m.Profile, err = profile.Load(path); err != nil {
		return m, err
	}
	var err1, err2 error
	m.sentinelPassword, err1 = passwords.ReadFile(m.Values["password-file"])
	m.dataPassword, err2 = passwords.ReadFile(m.Values["data-password-file"])
	m.tls, err = tlsconfig.ClientConfig(tlsconfig.ClientOptions{ServerName: child.Host,
		Files: tlsconfig.Files{CACert: m.Values["cacert"], Cert: m.Values["cert"], Key: m.Values["key"]}})
	return m, errors.Join(err, err1, err2)
}

// crowdIP gives each member its own loopback address, as if it had its own host.
func crowdIP(number int) net.IP { return net.IPv4(127, 1, byte(number/250), byte(1+number%250)) }

func (m crowdMember) dialer(number int) client.DialFunc {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: crowdIP(number)}}
	return new(tlsconfig.Pacer).Dialer(netpoll.TLSTransportDialer(d.DialContext, false), func(string) *tls.Config { return m.tls })
}

func (m crowdMember) sentinelOptions(number int) client.Options {
	return client.Options{Dial: m.dialer(number), Username: m.Values["user"], Password: m.sentinelPassword}
}

func (m crowdMember) proxyOptions(number int) proxy.Options {
	return proxy.Options{Master: m.Values["master"], Sentinels: m.Sentinels, Sentinel: m.sentinelOptions(number), DialServer: m.dialer(number),
		ServerUser: m.Values["data-user"], ServerPassword: m.dataPassword, Threads: 1, Log: zerolog.Nop()}
}

// rush runs count clients, which ask the sentinels for the master as often as they can. They ignore errors, as the
// discovery loop of a Sentinel client does.
func (m crowdMember) rush(ctx context.Context, count int) {
	ctx, cancel := context.WithTimeout(ctx, rushTime)
	defer cancel()
	var clients sync.WaitGroup
	defer clients.Wait()
	for i := range count {
		clients.Go(func() {
			c, err := client.Dial(ctx, "tcp", m.Sentinels[i%len(m.Sentinels)], m.sentinelOptions(i))
			if err != nil {
				return
			}
			defer c.Close()
			for err == nil {
				_, err = c.Do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", m.Values["master"])
				if err == nil {
					_, err = c.Do(ctx, "SENTINEL", "SENTINELS", m.Values["master"])
				}
			}
		})
	}
}
