# Each script of this folder fills its working folder with the files of a stand-in. DEBIAN names those of debian.sh.

# Copies Debian, and installs packages in the copy. The machine's apt downloads them, because it knows the way out.
debian_with() {
  cp -a "$DEBIAN/." .
  mkdir -p packages/archives/partial
  apt-get install --download-only --no-install-recommends --yes -o Debug::NoLocking=true \
    -o "Dir::Cache=$PWD/packages" -o "Dir::State::status=$PWD/var/lib/dpkg/status" "$@"
  chroot . sh -c 'dpkg --force-depends --unpack packages/archives/*.deb && dpkg --configure --pending'
  rm -r packages
}
