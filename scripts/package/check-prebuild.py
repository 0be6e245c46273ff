"""Refuses a prebuilt addon that needs more than its platform has. Called by scripts/package/prebuilds.mjs.

    check-prebuild.py PLATFORM FILE      prints one line: size and what the file needs
"""
import re
import sys

import lief

ENTRY_POINTS = {'napi_register_module_v1', 'node_api_module_get_api_version_v1'}
# The C++ library and what compilers add: not there, or another version, on the machine of a user. native/runtime.cpp has ours.
CPP_RUNTIME = re.compile(r'^_{0,2}(_Z|_cxa_|_gxx_|_Unwind|_cpu_)')
OLDEST_GLIBC = (2, 17)
OLDEST_MACOS = (11, 0)
MACHINES = {'x64': ('X86_64', 'AMD64'), 'arm64': ('AARCH64', 'ARM64')}


def main(platform, path):
    file = lief.parse(path)
    system, arch, *_ = platform.split('-')
    complaints = []
    if system == 'win32':
        machine = file.header.machine
        exports = {entry.name for entry in file.get_export().entries}
        imports = {entry.name for library in file.imports for entry in library.entries}
        libraries = [library.name for library in file.imports]
        allowed = re.compile(r'node\.exe|kernel32\.dll|api-ms-win-crt-.*', re.I)
        needs = 'Universal C Runtime'
    elif system == 'darwin':
        machine = file.header.cpu_type
        exports = {symbol.name.removeprefix('_') for symbol in file.exported_symbols} & ENTRY_POINTS
        imports = {symbol.name.removeprefix('_') for symbol in file.imported_symbols}
        libraries = [library.name for library in file.libraries][1:]  # the first is the file's own name
        allowed = re.compile(r'/usr/lib/libSystem\.B\.dylib')
        oldest = tuple(file.build_version.minos[:2])
        needs = 'macOS %d.%d' % oldest
        if oldest > OLDEST_MACOS:
            complaints.append(f'needs {needs}')
        if arch == 'arm64' and not file.has_code_signature:
            complaints.append('has no signature, without which macOS loads no arm64 code')
    else:
        machine = file.header.machine_type
        exports = {symbol.name for symbol in file.exported_symbols}
        imports = {symbol.name for symbol in file.imported_symbols}
        libraries = list(file.libraries)
        glibc = platform.endswith('glibc')
        allowed = re.compile(r'lib(c|m|pthread|dl)\.so\.\d' if glibc else r'libc\.so')
        versions = [aux.name for need in file.symbols_version_requirement for aux in need.get_auxiliary_symbols()]
        highest = max((tuple(map(int, name.removeprefix('GLIBC_').split('.'))) for name in versions), default=(0,))
        needs = 'glibc ' + '.'.join(map(str, highest)) if glibc else 'musl'
        if highest > OLDEST_GLIBC:
            complaints.append(f'needs {needs}')

    if str(machine).split('.')[-1] not in MACHINES[arch]:
        complaints.append(f'is made for {machine}')
    if exports != ENTRY_POINTS:
        complaints.append(f'exports {sorted(exports)} instead of {sorted(ENTRY_POINTS)}')
    complaints += [f'needs {name}, define it in native/runtime.cpp' for name in sorted(imports) if CPP_RUNTIME.match(name)]
    complaints += [f'needs the library {name}' for name in libraries if not allowed.fullmatch(name)]
    for complaint in complaints:
        print(f'{path} {complaint}', file=sys.stderr)
    print(f'{len(open(path, "rb").read()) / 1024:.0f} KiB, needs {needs}')
    return 1 if complaints else 0


sys.exit(main(*sys.argv[1:]))
