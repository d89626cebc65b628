# A minimal Debian, without certificates, like the one below the official images.
debootstrap --variant=minbase bookworm .
rm -rf var/cache/apt/archives/*.deb var/lib/apt/lists/* usr/share/{doc,locale}/* usr/share/man/*/*
