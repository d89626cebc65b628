# A server that boots with systemd. The tests mount the checkout at /opt/meridian.
debian_with systemd dbus procps sudo libatomic1
ln -s /opt/meridian/bin/meridian usr/local/bin/
