name: languages
description: Installs the compilers and interpreters that Debian 12 has only in older versions.
inputs:
  more:
    description: Packages of conda-forge in addition to GCC and Python.
    default: ""
runs:
  using: composite
  steps:
    - name: Install bzip2, which unpacks micromamba
      shell: bash
      run: apt-get -qq -y --no-install-recommends install bzip2
    - uses: mamba-org/setup-micromamba@v3
      with:
        micromamba-root-path: /opt/mamba
        environment-name: languages
        create-args: -c conda-forge gcc_impl_linux-64=16 gxx_impl_linux-64=16 python=3.15 ${{ inputs.more }}
        init-shell: none
    # The environment also has libraries and their tools, which must not hide Debian's.
    - name: Put only the languages in the PATH
      shell: bash
      run: |
        programs=/opt/mamba/envs/languages/bin
        cd /usr/local/bin
        for name in gcc cc g++; do
          printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$programs/x86_64-conda-linux-gnu-$name" >$name
          chmod +x $name
        done
        for name in python3 go gofmt cargo rustc java javac mvn node npm; do
          [ ! -e "$programs/$name" ] || ln -s "$programs/$name" .
        done
