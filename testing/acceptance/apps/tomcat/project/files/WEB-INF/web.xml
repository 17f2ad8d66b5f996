<!-- Tomcat's own WebDAV servlet, behind its form login. -->
<web-app xmlns="https://jakarta.ee/xml/ns/jakartaee" version="6.0">
  <servlet>
    <servlet-name>webdav</servlet-name>
    <servlet-class>org.apache.catalina.servlets.WebdavServlet</servlet-class>
    <init-param><param-name>listings</param-name><param-value>true</param-value></init-param>
    <init-param><param-name>readonly</param-name><param-value>false</param-value></init-param>
  </servlet>
  <servlet-mapping><servlet-name>webdav</servlet-name><url-pattern>/dav/*</url-pattern></servlet-mapping>
  <!-- In minutes. -->
  <session-config><session-timeout>1</session-timeout></session-config>
  <security-constraint>
    <web-resource-collection>
      <web-resource-name>files</web-resource-name>
      <url-pattern>/dav/*</url-pattern>
    </web-resource-collection>
    <auth-constraint><role-name>editor</role-name></auth-constraint>
  </security-constraint>
  <security-role><role-name>editor</role-name></security-role>
  <login-config>
    <auth-method>FORM</auth-method>
    <form-login-config>
      <form-login-page>/login.html</form-login-page>
      <form-error-page>/login.html</form-error-page>
    </form-login-config>
  </login-config>
</web-app>
