package datastep

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// Delete stops and deletes the resources of a service that has been paused on this machine, for --remove with
// --keep-storage. The storage then belongs to this machine. A failure restarts the service on it.
type Delete struct {
	Service   Service
	Resources []string // a group before its members, and the service's stored values
	// KeepMounted are the directories that stay on the storage. The later step [Settle] mounts them through /etc/fstab.
	KeepMounted []string
}

// fstabFile has the lines that [Settle] adds to /etc/fstab. It exists only with --keep-storage.
func (s Storage) fstabFile() string { return s.MarkFile + ".fstab" }

func (d Delete) Run(ctx context.Context, h Host) error {
	return d.Service.locked(ctx, h, d.recordMounts, d.handBack)
}

// recordMounts writes fstabFile for KeepMounted.
func (d Delete) recordMounts(ctx context.Context, h Host) error {
	s := d.Service.Storage
	source, fsType, netdevOption := s.Source, "nfs", ",_netdev"
	switch s.Kind {
	case NFS: // the values above apply
	case Shared:
		source, fsType = "UUID="+s.UUID, "ext4"
	case Mirrored:
		uuid, err := d.mirrorUUID(ctx, h)
		if err != nil {
			return err
		}
		source, fsType, netdevOption = "UUID="+uuid, "ext4", ""
	}
	lines := fmt.Sprintf("%s %s %s %s%s,nofail 0 0\n", source, s.Mount, fsType, s.Options, netdevOption)
	for _, dir := range d.KeepMounted {
		const bind = "%s %s none bind%s,nofail,x-systemd.requires-mounts-for=%s 0 0\n"
		lines += fmt.Sprintf(bind, d.Service.onStorage(filesDir, dir), dir, netdevOption, s.Mount)
	}
	return writeDurably(s.fstabFile(), lines)
}

// mirrorUUID returns the UUID of the file system on the DRBD device. It fails if the local disk is not up to date: once the
// mirror is gone, the machine can no longer read the current data from its peer.
func (d Delete) mirrorUUID(ctx context.Context, h Host) (string, error) {
	mirror := d.Service.Storage.DRBD
	state, err := h.output(ctx, "drbdadm", "dstate", mirror.Resource)
	if err != nil || !strings.HasPrefix(state, "UpToDate") {
		return "", errors.Join(fmt.Errorf("the disk of %s is not up to date; see crm health", d.Service.Node), err)
	}
	return h.output(ctx, "blkid", "--probe", "--output", "value", "--match-tag", "UUID", mirror.device())
}

// handBack stops and deletes the resources. It first writes Returned to the local mark file: once the resources are gone, that
// mark is the only record of which machine has the current data.
func (d Delete) handBack(ctx context.Context, h Host) error {
	if err := d.Service.Storage.mark(Returned)(ctx, h); err != nil {
		return err
	}
	stop := func(ctx context.Context, h Host) error { return h.Cluster.Stop(ctx, d.Service.topLevelResources()) }
	remove := func(ctx context.Context, h Host) error { return h.Cluster.Delete(ctx, d.Resources) }
	if err := h.inOrder(ctx, stop, d.checkUnmounted, remove); err != nil {
		return errors.Join(err, h.uninterrupted(ctx, d.rollBack))
	}
	return nil
}

func (d Delete) checkUnmounted(ctx context.Context, h Host) error {
	s := d.Service
	if mounted, err := h.isMounted(ctx, s.Storage.Mount); !mounted {
		return err
	}
	return fmt.Errorf("the storage of %s is still mounted; see crm explain %s", s.Name, s.Volume)
}

// rollBack restarts the resources after a failure. It resets the mark only if the start request succeeds, which proves that the
// resources still exist: a deletion that reported an error may nevertheless have taken effect.
func (d Delete) rollBack(ctx context.Context, h Host) error {
	if err := h.Cluster.RequestStart(ctx, d.Service.topLevelResources()); err != nil {
		return err
	}
	return d.Service.Storage.mark(HasData)(ctx, h)
}
