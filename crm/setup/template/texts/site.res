# The mirrored disk of the {{.Noun}}. The cluster brings it up.
# "crm cluster mirror protect {{.Names.Group}}" adds the shared secret and the verify-alg on both machines; the template runs it.
{{- $fencing := "resource-and-stonith"}}{{if not .Fencing.Fences}}{{$fencing = "resource-only"}}{{end}}
resource {{.Names.Group}} {
    protocol C;
    device {{.Volume.Device}};
    meta-disk internal;
{{- if eq .Storage.DRBD "9"}}
    # Otherwise a program that scans the standby's disks could delay a promotion.
    options {
        auto-promote no;
    }
{{- end}}
    # When the peer is lost, the handler prevents the peer from being promoted until its data is in sync again.
{{- if .Fencing.Fences}}
    # Writes wait until the handler has finished, so a failover never loses an acknowledged write.
{{- end}}
    handlers {
        fence-peer "/usr/sbin/drbd-fence-peer --timeout 720h";
        {{if eq .Storage.DRBD "8"}}after-resync-target{{else}}unfence-peer{{end}} "/usr/sbin/drbd-unfence-peer";
    }
    disk {
{{- if eq .Storage.DRBD "8"}}
        fencing {{$fencing}};
{{- end}}
        # A side that returns catches up as fast as the network allows, up to 100 MB/s.
        c-fill-target 1M;
        c-min-rate 8M;
    }
    # DRBD waits 8 s for a silent peer (ping-timeout), which outlasts the cluster's ride-out. Fencing ends the wait.
    # A busy disk may take 11 s for a write (ko-count times timeout).
    # After a split brain, nothing is discarded: the two sides stay disconnected until you choose which data to keep.
    net {
{{- if eq .Storage.DRBD "9"}}
        fencing {{$fencing}};
{{- end}}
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
    on {{.Storage.Hostnames.First}} {
        disk {{.Storage.Disks.First}};
        address {{if .Storage.Mirror.First.Is6}}ipv6 {{end}}{{host .Storage.Mirror.First}}:{{.Storage.MirrorPort}};
    }
    on {{.Storage.Hostnames.Second}} {
        disk {{.Storage.Disks.Second}};
        address {{if .Storage.Mirror.Second.Is6}}ipv6 {{end}}{{host .Storage.Mirror.Second}}:{{.Storage.MirrorPort}};
    }
}
