<!-- Only Maven Central is asked, whatever repositories a POM names. A mirror in ~/.m2/settings.xml still applies. -->
<settings>
  <mirrors>
    <mirror>
      <id>not-central</id>
      <mirrorOf>external:*,!central</mirrorOf>
      <url>https://blocked.invalid/</url>
      <blocked>true</blocked>
    </mirror>
  </mirrors>
</settings>
