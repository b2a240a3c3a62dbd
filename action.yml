name: harrow
description: Runs a suite of chaos scenarios, and publishes its JUnit file and the reports of its failures.
inputs:
  path:
    description: A scenario, or a directory of scenarios.
    required: true
  options:
    description: More options of `harrow test`, separated by spaces, such as "--for 10m". Quotes and $ have no effect.
    default: ""
  artifact:
    description: The name of the artifact with the results. Each job of a matrix needs its own.
    default: harrow
runs:
  using: composite
  steps:
    # A cached program needs the packages, too: they have its libraries.
    - name: Install the packages, unless harrow is installed
      id: prepare
      shell: bash
      run: |
        command -v harrow && exit
        cd "$GITHUB_ACTION_PATH"
        .ci/deps build
        system=$(sha256sum /etc/os-release | cut -c 1-16)
        sources=$({ base/build.sh && cat Makefile ./*.mk .ci/deps; } | sha256sum | cut -c 1-16)
        echo "key=harrow-$(uname -m)-$system-$sources" >>"$GITHUB_OUTPUT"
        echo "folder=$RUNNER_TEMP/harrow-program" >>"$GITHUB_OUTPUT"
    - name: Restore harrow from the cache
      id: restore
      if: steps.prepare.outputs.key != ''
      uses: actions/cache/restore@v6
      with:
        key: ${{ steps.prepare.outputs.key }}
        path: ${{ steps.prepare.outputs.folder }}
    - name: Build harrow, unless the cached one starts
      if: steps.prepare.outputs.key != ''
      shell: bash
      env:
        FOLDER: ${{ steps.prepare.outputs.folder }}
      run: |
        if ! "$FOLDER/harrow" --version 2>/dev/null; then
          cd "$GITHUB_ACTION_PATH"
          make -j"$(nproc)" build/harrow
          install -D -t "$FOLDER" build/harrow
        fi
        echo "$FOLDER" >>"$GITHUB_PATH"
    # actions/cache would save only at the end of a job that passes.
    - name: Save harrow in the cache
      if: steps.prepare.outputs.key != '' && steps.restore.outputs.cache-hit != 'true'
      uses: actions/cache/save@v6
      with:
        key: ${{ steps.prepare.outputs.key }}
        path: ${{ steps.prepare.outputs.folder }}
    # Real processes need user namespaces, which Ubuntu restricts. A self-hosted runner keeps its settings.
    - name: Allow user namespaces
      if: runner.environment == 'github-hosted'
      shell: bash
      run: |
        setting=kernel.apparmor_restrict_unprivileged_userns
        if [ "$(id -u)" != 0 ] && [ "$(sysctl -n $setting 2>/dev/null)" = 1 ]; then
          sudo -n sysctl -w $setting=0 || echo "::warning::Only the bundled protocols can run: $setting is 1."
        fi
    - name: Run the suite
      shell: bash
      env:
        SUITE: ${{ inputs.path }}
        OPTIONS: ${{ inputs.options }}
      run: |
        mkdir -p harrow-results
        exec harrow test "$SUITE" $OPTIONS --out harrow-results --junit harrow-results/junit.xml \
          --summary "$GITHUB_STEP_SUMMARY"
    # A node's disk can have any file. An upload fails on some names, drops hidden files, and follows links.
    - name: Pack the files that an artifact cannot hold
      id: pack
      if: always()
      shell: bash
      run: |
        [ -d harrow-results ] || exit 0
        copy=$(mktemp -d -p "$RUNNER_TEMP")
        echo "folder=$copy" >>"$GITHUB_OUTPUT"
        cp -a harrow-results/. "$copy" || echo "::warning::The artifact lacks the files that could not be copied."
        cd "$copy"
        chmod -R u+rwX .
        LC_ALL=C find . -mindepth 1 \( -name $'*[":<>|*?\r\n\\\\]*' -o -name '.*' -o ! -type d,f \) -prune -print0 \
          >"$copy.list"
        [ ! -s "$copy.list" ] || tar -cf other-files.tar --remove-files --null -T "$copy.list"
    - name: Publish the results
      if: always() && steps.pack.outputs.folder != ''
      uses: actions/upload-artifact@v7
      with:
        name: ${{ inputs.artifact }}
        path: ${{ steps.pack.outputs.folder }}
