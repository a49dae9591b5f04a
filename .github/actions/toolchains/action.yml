name: toolchains
description: Installs Python, Java, Maven, Go and Node.js, and puts them on the PATH.

runs:
  using: composite
  steps:
    # The last version becomes `python3`. The first is for the folders whose .python-version names it.
    - uses: actions/setup-python@v7
      with:
        python-version: |
          3.14
          3.15
    - uses: actions/setup-java@v6
      with:
        distribution: temurin
        java-version: "25"
    # The runner's own Maven fetches this one.
    - shell: bash
      working-directory: ${{ runner.temp }}
      env:
        VERSION: 3.10.3
      run: |
        mvn --batch-mode --quiet dependency:copy -DoutputDirectory=. \
          "-Dartifact=org.apache.maven:apache-maven:$VERSION:tar.gz:bin"
        tar -xf "apache-maven-$VERSION-bin.tar.gz"
        echo "$PWD/apache-maven-$VERSION/bin" >>"$GITHUB_PATH"
    - uses: actions/setup-go@v7
      with:
        go-version: "1.27"
        cache: false
    - uses: actions/setup-node@v7
      with:
        node-version: "26"
