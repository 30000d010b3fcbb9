# DRBD of the site, on both storage machines: /etc/drbd.d/site.res
resource site {
    protocol C;
    device /dev/drbd0;
    disk /dev/ubdb;
    meta-disk internal;
    # A side that has lost the other writes nothing until the cluster knows that the other is
    # not promoted before it has caught up. So one that was cut off never holds data that the
    # other does not know.
    # For DRBD 9, move the line "fencing" from disk to net, and write these handlers instead:
    #     fence-peer "/usr/lib/drbd/crm-fence-peer.9.sh";
    #     unfence-peer "/usr/lib/drbd/crm-unfence-peer.9.sh";
    # Do not keep after-resync-target there: it runs when one volume has caught up with one peer.
    handlers {
        fence-peer "/usr/sbin/drbd-fence-peer";
        after-resync-target "/usr/sbin/drbd-unfence-peer";
    }
    disk {
        fencing resource-and-stonith;
        # A side that returns is made whole soon; until then there is one copy.
        c-plan-ahead 0;
        resync-rate 8M;
        c-min-rate 8M;
    }
    # DRBD promotes nothing while it believes that the other lives: it sees within 1.5 s that it does not,
    # before the cluster has fenced it. A disk that is busy may take ko-count times timeout, 11 s, for a write.
    # Data that differ all the same are never thrown away without you (README.md).
    net {
        ping-int 1;
        ping-timeout 5;
        timeout 9;
        ko-count 12;
        connect-int 2;
        after-sb-0pri disconnect;
        after-sb-1pri disconnect;
        after-sb-2pri disconnect;
    }
    on store-a { address 10.77.0.15:7788; }
    on store-b { address 10.77.0.16:7788; }
}
