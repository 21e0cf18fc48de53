# For Nix:  nix-build -E '(import <nixpkgs> { }).callPackage ./redislock.nix { }'
{ lib, stdenv, pkg-config, hiredis, libsodium, openssl, perl }:

stdenv.mkDerivation {
  pname = "redislock";
  version = "1.0.19";
  src = lib.cleanSource ../..;

  nativeBuildInputs = [ pkg-config ];
  buildInputs = [ hiredis libsodium openssl ];
  nativeCheckInputs = [ perl ];

  # The scripts of the build and the tests start with #!/bin/sh or #!/usr/bin/env.
  postPatch = "patchShebangs src tests tools";
  makeFlags = [ "PREFIX=$(out)" "LINK=shared" "TLS=1" ];
  enableParallelBuilding = true;

  doCheck = true;
  checkPhase = ''
    make $makeFlags run-tests TESTS="$(echo tests/unit/test_*.c)"
  '';

  meta = {
    description = "Run a command while it holds a lock in Redis";
    license = lib.licenses.isc;
    platforms = lib.platforms.linux;
    mainProgram = "redislock";
  };
}
