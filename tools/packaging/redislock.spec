# For Fedora and its relatives:  rpmbuild -ba redislock.spec  with redislock-VERSION.tar.gz in ~/rpmbuild/SOURCES
Name:           redislock
Version:        1.0.19
Release:        1%{?dist}
Summary:        Run a command while it holds a lock in Redis
License:        ISC
Source0:        %{name}-%{version}.tar.gz

BuildRequires:  gcc
BuildRequires:  make
BuildRequires:  perl-Test-Harness
BuildRequires:  pkgconfig(hiredis)
BuildRequires:  pkgconfig(libsodium)
BuildRequires:  pkgconfig(openssl)

%description
While one host runs a job, no other host can start it. redislock acquires a lock
in Redis, renews it while the command runs, and releases it when the command
ends. It is made for crontab lines, shell scripts and systemd timers.

%prep
%autosetup

%global how LINK=shared TLS=1 V=1 PREFIX=%{_prefix} MODULEDIR=%{_libdir}/redislock MANDIR=%{_mandir}

%build
%set_build_flags
%make_build %{how}

%check
%set_build_flags
%make_build %{how} run-tests TESTS="$(echo tests/unit/test_*.c)"

%install
%make_install %{how}
# rpmbuild removes the debug information only from executable files.
chmod 755 %{buildroot}%{_libdir}/redislock/redislock-tls.so

%files
%license LICENSE
%doc %{_datadir}/doc/redislock/
%{_bindir}/redislock
%{_libdir}/redislock/
%{_mandir}/man*/redislock*
%{_datadir}/bash-completion/completions/redislock
%{_datadir}/fish/vendor_completions.d/redislock.fish
%{_datadir}/zsh/site-functions/_redislock

%changelog
* Fri Jan 01 2027 The redislock authors <redislock@redislock.invalid> - 1.0.19-1
- CHANGELOG.md lists the changes.

* Fri Jan 01 2027 The redislock authors <redislock@redislock.invalid> - 1.0.18-1
- CHANGELOG.md lists the changes.

* Thu Dec 31 2026 The redislock authors <redislock@redislock.invalid> - 1.0.17-1
- CHANGELOG.md lists the changes, and docs/upgrading.md the steps for an upgrade.

* Thu Dec 31 2026 The redislock authors <redislock@redislock.invalid> - 1.0.16-1
- CHANGELOG.md lists the changes.

* Thu Dec 31 2026 The redislock authors <redislock@redislock.invalid> - 1.0.15-1
- CHANGELOG.md lists the changes, and docs/upgrading.md the steps for an upgrade.

* Wed Dec 30 2026 The redislock authors <redislock@redislock.invalid> - 1.0.14-1
- CHANGELOG.md lists the changes, and docs/upgrading.md the steps for an upgrade.

* Wed Dec 30 2026 The redislock authors <redislock@redislock.invalid> - 1.0.13-1
- CHANGELOG.md lists the changes.

* Wed Dec 30 2026 The redislock authors <redislock@redislock.invalid> - 1.0.12-1
- CHANGELOG.md lists the changes, and docs/upgrading.md the steps for an upgrade.

* Tue Dec 29 2026 The redislock authors <redislock@redislock.invalid> - 1.0.11-1
- CHANGELOG.md lists the changes, and docs/upgrading.md the steps for an upgrade.

* Tue Dec 29 2026 The redislock authors <redislock@redislock.invalid> - 1.0.10-1
- CHANGELOG.md lists the changes.

* Tue Dec 29 2026 The redislock authors <redislock@redislock.invalid> - 1.0.9-1
- CHANGELOG.md lists the changes.

* Tue Dec 29 2026 The redislock authors <redislock@redislock.invalid> - 1.0.8-1
- CHANGELOG.md lists the changes.

* Mon Dec 28 2026 The redislock authors <redislock@redislock.invalid> - 1.0.7-1
- CHANGELOG.md lists the changes.

* Mon Dec 28 2026 The redislock authors <redislock@redislock.invalid> - 1.0.6-1
- CHANGELOG.md lists the changes.

* Mon Dec 28 2026 The redislock authors <redislock@redislock.invalid> - 1.0.5-1
- CHANGELOG.md lists the changes.

* Sun Dec 27 2026 The redislock authors <redislock@redislock.invalid> - 1.0.4-1
- CHANGELOG.md lists the changes.

* Sun Dec 27 2026 The redislock authors <redislock@redislock.invalid> - 1.0.3-1
- CHANGELOG.md lists the changes.

* Sat Dec 26 2026 The redislock authors <redislock@redislock.invalid> - 1.0.2-1
- CHANGELOG.md lists the changes.

* Sat Dec 26 2026 The redislock authors <redislock@redislock.invalid> - 1.0.1-1
- CHANGELOG.md lists the changes.

* Sat Dec 26 2026 The redislock authors <redislock@redislock.invalid> - 1.0.0-1
- CHANGELOG.md lists the changes.

* Sat Dec 26 2026 The redislock authors <redislock@redislock.invalid> - 0.5.0-1
- CHANGELOG.md lists the changes.

* Fri Dec 25 2026 The redislock authors <redislock@redislock.invalid> - 0.4.0-1
- CHANGELOG.md lists the changes.

* Fri Dec 25 2026 The redislock authors <redislock@redislock.invalid> - 0.3.0-1
- CHANGELOG.md lists the changes.

* Wed Dec 23 2026 The redislock authors <redislock@redislock.invalid> - 0.2.0-1
- CHANGELOG.md lists the changes.
