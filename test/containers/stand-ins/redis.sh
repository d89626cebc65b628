# Redis's image: user 999, and no protected mode.
debian_with redis-server
install /dev/stdin usr/local/bin/entry <<'END'
#!/bin/sh
chown 999 .
exec setpriv --reuid 999 --regid 999 --clear-groups "$@" --protected-mode no
END
