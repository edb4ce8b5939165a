package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/nodemetrics"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/reconnect"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/version"
	"github.com/leasehold/leasehold/cmd/leasehold/serve/internal/holders"
	"github.com/leasehold/leasehold/cmd/leasehold/setting"
	"github.com/leasehold/leasehold/fsm/seeded"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/audit"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/bulk"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// Command returns the command serve.
func Command() *cobra.Command {
	var (
		config           Config
		untilStdinCloses bool
		check            bool
	)
	command := &cobra.Command{
		Use:   "serve",
		Short: "Run a node of a cluster",
		Long: `Run one node of a Leasehold cluster in the foreground, until it receives SIGINT or SIGTERM.

To try Leasehold on one machine, use "leasehold dev" instead. To set up a real cluster, start with "leasehold init": it generates ` +
			`the certificates and a serve.yaml for each host, and prints the commands that start the nodes.

Each setting is taken from the first of these sources that has it:

  a flag                     --data-dir /var/lib/leasehold
  an environment variable    LEASEHOLD_DATA_DIR=/var/lib/leasehold
  the YAML file in --config  data-dir: /var/lib/leasehold

A node needs the flags marked as required, and a way to authenticate clients, such as --client-ca-file.

Certificates, tokens, RBAC manifests and the authentication configuration are reloaded when their files change, and on SIGHUP. ` +
			`Other changes require a restart. Validate them first with --check.`,
		Example: `  # Run a node with the configuration that "leasehold init" generated
  leasehold serve --config /etc/leasehold/serve.yaml

  # Validate the configuration before a restart
  leasehold serve --check --config /etc/leasehold/serve.yaml

  # Override one setting of the file
  leasehold serve --config /etc/leasehold/serve.yaml --log-level debug`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if check {
				return checkStart(cmd.Flags(), &config, cmd.OutOrStdout())
			}
			hangup := process.Hangups()
			if err := setting.Fill(cmd.Flags(), os.LookupEnv); err != nil {
				return err
			}
			if err := config.Validate(); err != nil {
				return fmt.Errorf("invalid configuration:\n%w", locate(cmd.Flags(), err))
			}
			config.Complete()
			ctx := cmd.Context()
			if untilStdinCloses {
				ctx = process.UntilClosed(ctx, os.Stdin)
			}
			logger := process.NewLogger(cmd.ErrOrStderr(), config.LogLevel, config.LogFormat)
			process.LogLibraries(logger.Named("library"))
			tellUnknownVariables(cmd.Flags(), logger)
			err := serve(ctx, config, hangup, logger)
			if errors.Is(err, errStillMember) || errors.Is(err, errRejoin) || diskFull(err) { // a disk can fill up again during the start
				process.Restart(ctx, err, logger)
			}
			return err
		},
	}
	config.register(command.Flags())
	command.Flags().StringVar(&config.file, "config", "", "YAML file with settings; its keys are the names of the other flags")
	command.Flags().BoolVar(&check, "check", false,
		"validate the configuration and its files without starting the node; print all errors and exit with status 1 if there are any")
	process.AddStdinFlag(command.Flags(), &untilStdinCloses)
	return command
}

func tellUnknownVariables(flags *pflag.FlagSet, logger hclog.Logger) {
	if seeded.Instrumented {
		return // the instrumented binary reads variables that are no flags
	}
	for _, name := range setting.Unknown(flags, os.Environ()) {
		logger.Warn("ignoring environment variable that matches no flag of serve", "variable", name)
	}
}

// serve runs a node until ctx ends or something fails. On each SIGHUP it reloads its files.
//
// Each part that has started is added to parts, which stop in reverse when serve returns, after a failed start too.
func serve(ctx context.Context, config Config, hangup <-chan os.Signal, logger hclog.Logger) (err error) {
	parts := &started{logger: logger}
	defer parts.stop()

	giveBack := borrowFiles(config, parts, logger)

	room := newBudget(logger)

	// The ports come first: a port in use is a fault of the configuration, and must show before the node takes part in anything.
	ports, err := openPorts(config, room, parts)
	if err != nil {
		return err
	}
	stopDebug, err := serveDebug(config.DebugListen, logger)
	if err != nil {
		return err
	}
	parts.add("profiles", stopDebug) // until the node has closed, so that a stop that hangs can be profiled

	// Files are reloaded, and requests audited, until the API server has closed.
	keeper, who, err := readFiles(config, logger)
	if err != nil {
		return err
	}
	parts.addWithin(process.ReadGrace, "reload of certificates", process.Background(ctx, keeper.Run))
	who.authenticator.Authorities = keeper.ClientAuthorities
	who.authenticator.Revocations = keeper.ClientRevocations
	if config.SharedCA {
		who.authenticator.CertificateGroups = []string{auth.Masters} // each holder could join as a member anyway
	}
	who.authenticator.TrustFrontProxy(config.RequestHeader.FrontProxy, keeper.FrontProxyAuthorities)
	parts.addWithin(process.ReadGrace, "reload of tokens and RBAC", who.start())
	events, reopenAudit, stopAudit, err := startAudit(ctx, config.Audit, config.ShutdownGrace, logger)
	if err != nil {
		return err
	}
	parts.add("audit log", stopAudit)
	reload := process.OnHangup(hangup, reloadNode(keeper, who, reopenAudit, logger))
	parts.addWithin(process.ReadGrace, "reload on SIGHUP", process.Background(ctx, reload)) // it reopens the audit log, so it stops before that

	tracer, stopTracing, err := startTracing(ctx, config.Tracing, config.ID, logger)
	if err != nil {
		return err
	}
	parts.add("traces", stopTracing)
	raftMetrics, err := nodemetrics.CollectRaft()
	if err != nil {
		return err
	}
	if seeded.Instrumented {
		logger.Warn("this binary is for fault injection tests only: it can be configured to lose data")
	}
	entrance := &doorway{who: who}
	server := newAPIServer(httpapi.NewHTTPServer(entrance, keeper.API(), logger.Named("http")), ports.api)
	handshakes := newHandshakes(logger.Named("tls"))
	server.ErrorLog = handshakes.ofAPI(server.ErrorLog)
	room.clients.Observe(server.Server)
	failed := make(chan error, 2) // of the API port and the etcd port
	go func() { failed <- server.ServeTLS(bulk.Listener{Listener: ports.api}, "", "") }()
	parts.add("API server", func() { server.Close() }) // it answers health checks while the node opens

	data := newVolume(config.DataDir)
	config.QuotaBytes = cmp.Or(config.QuotaBytes, min(room.limit.Quota(), data.quota))
	self, costs, leaving := newAccount(config, keeper, who), nodemetrics.NewMeters(), newRemoval()
	self.clients = &room.clients
	directory := nodeDirectory(config, ports.peer, keeper, events, logger)
	directory.Answer = self.answer
	directory.Meters = data.observe(costs.Reporters())
	directory.Exit = func(err error) { exitFatally(ctx, err, logger) }
	directory.Leave = leaving.leave
	directory.AwaitDisk = entrance.awaitDisk
	pod := config.pod(logger)
	if config.podUID != "" {
		parts.addWithin(process.ReadGrace, "configuration of the Pod", watchPodConfig(ctx, self, logger))
		pod.BeginSettling(ctx)
		entrance.settling, self.settling = pod.Settling, pod.Settling
		if self.emptyPod, err = preparePod(ctx, pod, &directory.Config, entrance.awaitPod); err != nil {
			return unlessStopped(ctx, err, logger)
		}
	}
	stopTelling := process.TellSystemdOfWait(ctx, entrance.awaited, logger)
	node, err := cluster.OpenDirectory(ctx, directory)
	stopTelling()
	if err != nil {
		return unlessStopped(ctx, explainOwner(err, config.DataDir), logger)
	}
	ports.turns.yieldTo(node.Barrier)
	limited := newClientNode(node, config.QuotaBytes, data)
	store := newLeavingStore(limited)
	// The next parts stop after the node: operators can ask for the status until it has closed, and a slow disk of backups does not delay
	// the transfer of its leadership. No return may come before the node itself is added, or it would stay open.
	parts.add("comparison with other members", self.begin(ctx, node))
	parts.addWithin(process.ReadGrace, "status socket", admin.ServeLocally(config.DataDir, self.members, logger))
	backupMetrics, stopBackups := startBackups(ctx, store, node.ClusterID, node.Ancestry, &config, logger)
	parts.add("backups", stopBackups)
	if config.mayBootstrap() {
		parts.addWithin(process.ReadGrace, "bootstrap marker", process.Background(ctx, func(ctx context.Context) { markBootstrap(ctx, &config, node, logger) }))
	}
	if config.podUID != "" {
		parts.addWithin(process.ReadGrace, "Pod", watchPod(ctx, pod, node))
	}
	disks := startDiskMetrics(ctx, &config, parts)
	parts.add("node", func() { err = errors.Join(err, closeNode(node, config.ShutdownGrace, logger)) })

	monitor := holders.New(node, config.DataDir, logger.Named("leases"))
	parts.addWithin(process.ReadGrace, "log of holders", process.Background(ctx, monitor.Run))
	runControllers, controllerMetrics, err := newControllers(node, node, self, &config, logger)
	if err != nil {
		return err
	}
	publishIdentity, err := newPublisher(node, self, &config, logger)
	if err != nil {
		return err
	}
	mainEtcd, err := openMainEtcd(&config, keeper, parts)
	if err != nil {
		return err
	}
	mover := newMover(node, mainEtcd, &config, logger)
	etcdPort, stopEtcd := serveEtcd(ports.etcd, limited, mainEtcd, mover, store.leaving, keeper, handshakes, who.rejected, tracer, config, failed, logger)
	parts.add("etcd server", stopEtcd)
	var etcdMetrics []prometheus.Collector
	if etcdPort != nil {
		etcdMetrics = []prometheus.Collector{etcdPort, mover}
	}
	self.mover.Store(mover)
	parts.add("move", process.Background(ctx, func(ctx context.Context) { controllers.WhileLeading(ctx, node, mover) }))
	if config.PromoteAt > 0 {
		promotion := promoteAt(config.PromoteAt, node, logger)
		parts.add("promotion", process.Background(ctx, func(ctx context.Context) { controllers.WhileLeading(ctx, node, promotion) }))
	}
	collectors := slices.Concat(etcdMetrics, backupMetrics, disks, controllerMetrics, nodemetrics.Quota(node, config.QuotaBytes), []prometheus.Collector{self, nodemetrics.Status{Node: node}, version.Collector(), costs, raftMetrics, keeper, handshakes, who, &room.clients, monitor})
	elections := newElection(node, cluster.TimingOf(config.ElectionTimeout), ports.turns.remeasure)
	parts.add("election observer", process.Background(ctx, elections.run))
	door, err := openDoor(store, node, elections, who, self, events, tracer, collectors, monitor, room, config, logger)
	if err != nil {
		return err
	}
	giveBack()
	entrance.agreement = &self.agreement
	entrance.open(door)
	parts.add("requests", func() { drain(server, stopEtcd, config, logger) }) // before the node closes: a node without requests can transfer its leadership
	parts.add("identity Lease", process.Background(ctx, publishIdentity))     // its writes need a node that serves
	parts.add("controllers", process.Background(ctx, runControllers))         // their writes need a node that serves
	parts.add("check of connections", process.Background(ctx, func(ctx context.Context) { who.checkConnections(ctx, &room.clients) }))
	parts.add("memory management", process.Background(ctx, room.run))
	depart := func(longest time.Duration) {
		self.leaving.Store(true)
		store.leave(min(reconnect.Period(room.clients.Count()), longest), elections.awaitAlone)
	}
	parts.add("watches", func() { depart(reconnect.Longest) }) // it can take long, so all other parts still run
	logger.Info("serving", "version", version.Number, "id", config.ID, "url", config.AdvertiseURL, "peers", config.PeerListen,
		"memory", int64(room.limit), "quota", config.QuotaBytes, "max_connections", room.clients.Max)
	// The start is complete without a quorum, or the first node of three could not be started.
	defer process.NotifySystemd(ctx, progressCheck(node.Summary), logger)()

	select {
	case <-ctx.Done():
		logger.Info("stopping")
	case err = <-failed:
	case <-leaving.asked:
		if config.podUID != "" {
			_ = pod.RecordService() // it may not have been ready yet; if this fails, it joins again
		}
		depart(departForRemoval)
		leaving.empty(func() { drain(server, stopEtcd, config, logger) })
		err = awaitRemoval(ctx, node)
	case <-node.Removed():
	}
	return errors.Join(err, tellRemoval(node, config, logger))
}

// openDoor returns the handler of the API port.
func openDoor(store httpapi.Store, node *cluster.Node, elections *election, who *identities, self *account, events *audit.Log, tracer trace.Tracer, collectors []prometheus.Collector, monitor *holders.Monitor, room *budget, config Config, logger hclog.Logger) (http.Handler, error) {
	registry := prometheus.NewRegistry()
	for _, collector := range collectors {
		if err := registry.Register(collector); err != nil {
			return nil, err
		}
	}
	extra := map[string]httpapi.Extra{
		admin.StatusPath:   {Method: http.MethodGet, Answer: self.tell},
		admin.UsersPath:    {Method: http.MethodGet, Answer: self.tellUsers},
		admin.MovePath:     admin.Move(self.mover.Load()),
		admin.TransferPath: {Method: http.MethodPost, Answer: admin.TransferLeader(node)},
		admin.SnapshotPath: {Method: http.MethodGet, Stream: admin.StreamSnapshot(node, config.ID, node.Ancestry)},
	}
	admin.AddMemberPaths(extra, node)
	connections, _, err := connectionLimits(config)
	if err != nil {
		return nil, err
	}
	settings := httpapi.Config{
		Authenticator: attributing{who.authenticator, who.rejected},
		Rights:        who.allRights,
		Logger:        logger.Named("httpapi"),
		Version:       version.Number,
		Metrics:       registry,
		CountLeases:   monitor.CountLeases,
		MaxInFlight:   config.MaxInFlight,
		MaxWatches:    config.MaxWatches,
		QueueWait:     cluster.TimingOf(config.ElectionTimeout).QueueWait,
		Tracer:        tracer,
		Extra:         extra,
		Guest:         self.isGuest,
		Electing:      elections.inProgress,
		Responded:     who.rejected.responded,

		Reauthenticator:     who.authenticator.Authenticator, // an open watch does not count as a use of its certificate
		MaxWatchConnections: connections - connections/4,
		ShardedListAndWatch: config.FeatureGates.enabled(gateShards),
		CBOR:                config.FeatureGates.enabled(gateCBOR),
		LenientMicroTime:    config.LenientMicroTime,
		GarbageCollected:    garbageCollected(self, &config),
	}
	room.apply(&settings, store)
	if events != nil {
		settings.Audit, settings.AuditOmitsRenewals = events, config.Audit.OmitRenewals
		if err := registry.Register(events); err != nil {
			return nil, err
		}
	}
	return httpapi.New(settings, store)
}
