# The mirrored disk of the site. The cluster brings it up.
{{- $fencing := "resource-and-stonith"}}{{if eq .fencing "none"}}{{$fencing = "resource-only"}}{{end}}
resource site {
    protocol C;
    device /dev/drbd0;
    meta-disk internal;
    # When the peer is lost, the handler prevents the peer from being promoted until its data is in sync again.
{{- if ne .fencing "none"}}
    # Writes wait until the handler has finished, so a failover never loses an acknowledged write.
{{- end}}
    handlers {
        fence-peer "/usr/sbin/drbd-fence-peer --timeout 720h";
        {{if eq .drbd "8"}}after-resync-target{{else}}unfence-peer{{end}} "/usr/sbin/drbd-unfence-peer";
    }
    disk {
{{- if eq .drbd "8"}}
        fencing {{$fencing}};
{{- end}}
        # A side that returns catches up as fast as the network allows, up to 100 MB/s.
        c-fill-target 1M;
        c-min-rate 8M;
    }
    # DRBD notices a dead peer within 1.5 s. A busy disk may take 11 s for a write (ko-count times timeout).
    # After a split brain, nothing is discarded: the two sides stay disconnected until you choose which data to keep.
    net {
{{- if eq .drbd "9"}}
        fencing {{$fencing}};
{{- end}}
        ping-int 1;
        ping-timeout 5;
        timeout 9;
        ko-count 12;
        connect-int 2;
        after-sb-0pri disconnect;
        after-sb-1pri disconnect;
        after-sb-2pri disconnect;
    }
    on {{.hostnames_1}} {
        disk {{.storage_1}};
        address {{if ne (host .mirror_1) .mirror_1}}ipv6 {{end}}{{host .mirror_1}}:7788;
    }
    on {{.hostnames_2}} {
        disk {{.storage_2}};
        address {{if ne (host .mirror_2) .mirror_2}}ipv6 {{end}}{{host .mirror_2}}:7788;
    }
}
