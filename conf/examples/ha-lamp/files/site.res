# DRBD for the site, on both storage machines: /etc/drbd.d/site.res
# "crm cluster mirror protect site" adds the shared secret and the verify-alg on both.
resource site {
    protocol C;
    device /dev/drbd0;
    disk /dev/ubdb;
    meta-disk internal;
    # A node that has lost its peer suspends writes until the cluster has recorded that the peer
    # must not be promoted before it has caught up. A node that is cut off therefore never holds
    # data that its peer lacks.
    # For DRBD 9, move the line "fencing" from disk to net, and write these handlers instead:
    #     fence-peer "/usr/lib/drbd/crm-fence-peer.9.sh";
    #     unfence-peer "/usr/lib/drbd/crm-unfence-peer.9.sh";
    # With DRBD 9, remove after-resync-target: it runs as soon as one volume has caught up with one peer.
    handlers {
        fence-peer "/usr/sbin/drbd-fence-peer";
        after-resync-target "/usr/sbin/drbd-unfence-peer";
    }
    disk {
        fencing resource-and-stonith;
        # Resynchronize a returning node quickly; until then, there is only one copy.
        c-plan-ahead 0;
        resync-rate 8M;
        c-min-rate 8M;
    }
    # DRBD waits 8 s for a silent peer (ping-timeout), which outlasts the cluster's ride-out.
    # The agent ends the wait when the peer is fenced. A busy disk may take 11 s for a write
    # (ko-count times timeout). After a split brain, data is never discarded automatically (see
    # README.md).
    net {
        ping-int 1;
        ping-timeout 80;
        socket-check-timeout 5;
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
